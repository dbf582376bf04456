/** Models that are named by their repository on Hugging Face. The first use pins the commit, and later ones need no network. */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { EngramError } from '@engram/kernel';
import { download, DownloadRefused } from './download.js';
import {
  bertFileNames,
  hubUrl,
  knownModels,
  notThere,
  provideModel,
  reasonOf,
  saveFile,
  type KnownModel,
  type SentenceModel,
} from './model-files.js';
import { sentenceSettings, UnsupportedModel } from './sentence-settings.js';

type PinnedModel = KnownModel & SentenceModel;

/** The part of the hub's description of a repository that is used. */
interface Repository {
  readonly sha: string;
  readonly siblings: readonly { readonly rfilename: string; readonly lfs?: { readonly sha256: string } }[];
}

const pinFile = 'engram-model.json';

/** Whether a name has the form `owner/model`. A directory of that name comes first. */
export function isHubModel(name: string): boolean {
  return /^\w[\w.-]*\/\w[\w.-]*$/.test(name) && !existsSync(name);
}

/** @throws EngramError `unavailable`, with `details.refused` if trying again does not help */
export async function provideHubModel(name: string, folder: string, hub: string | undefined): Promise<SentenceModel> {
  const pinned = await readFile(join(folder, pinFile), 'utf8')
    .then((text) => JSON.parse(text) as PinnedModel)
    .catch(() => undefined);
  if (pinned?.sha256 !== undefined) {
    await provideModel(pinned, folder, hub);
    return pinned;
  }
  return fetchAndPin(name, folder, hubUrl(hub)).catch((cause: Error) => {
    if (!(cause instanceof UnsupportedModel || cause instanceof DownloadRefused)) {
      const hint = `Set HTTPS_PROXY for a proxy or HF_ENDPOINT for a mirror, or copy ${folder} from a machine that has the model.`;
      throw notThere(`${hubUrl(hub)}/${name}`, hint, reasonOf(cause), cause);
    }
    throw new EngramError('unavailable', `the model ${name} cannot be used: ${cause.message}`, {
      hint: `Name ${Object.keys(knownModels).join(', ')}, or a public BERT model for Sentence Transformers with mean or CLS pooling, such as intfloat/e5-base-v2.`,
      details: { refused: true },
    });
  });
}

async function fetchAndPin(name: string, folder: string, hub: string): Promise<PinnedModel> {
  const described = await download(`${hub}/api/models/${name}?blobs=true`).catch((error: Error) => {
    if (!(error instanceof DownloadRefused)) throw error;
    throw new UnsupportedModel(`it is neither an existing directory nor a public model at ${hub} (${error.message})`);
  });
  const { sha: revision, siblings } = JSON.parse(described.toString()) as Repository;
  const listed = new Map(siblings.map(({ rfilename, lfs }) => [rfilename, lfs?.sha256]));
  const fetchFile = (path: string): Promise<Buffer> => download(`${hub}/${name}/resolve/${revision}/${path}`);
  const settings = await sentenceSettings(name, async (path) =>
    listed.has(path) ? JSON.parse((await fetchFile(path)).toString()) : undefined,
  );
  const missing = Object.values(bertFileNames).filter((path) => !listed.has(path));
  if (missing.length > 0) throw new UnsupportedModel(`it has no ${missing.join(' and no ')}`);

  const sha256: Record<string, string> = {};
  for (const path of Object.values(bertFileNames))
    sha256[path] = await saveFile(join(folder, path), await fetchFile(path), listed.get(path));
  const model = { repository: name, revision, sha256, ...settings, zeros: zerosFor(name) };
  await saveFile(join(folder, pinFile), Buffer.from(JSON.stringify(model, undefined, 2)));
  return model;
}

/** A space refuses vectors of another length. This one differs from that of the known models, and of most others. */
function zerosFor(name: string): number {
  return 12 + 4 * (createHash('sha256').update(name.toLowerCase()).digest().readUInt8() % 16);
}
