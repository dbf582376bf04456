import { createHash, randomUUID } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { mkdir, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { EngramError } from '@engram/kernel';
import { isError } from '@engram/kernel/internal/realms';
import { removePath, replaceFile } from '@engram/kernel/internal/node';
import { download } from './download.js';

/** The files of a model in a folder, named as on Hugging Face. */
export const fileNames = {
  tokenizer: 'tokenizer.json',
  tokenizerConfig: 'tokenizer_config.json',
  weights: 'onnx/model_quantized.onnx',
} as const;

/** The files of a model that is published as the weights of BERT or DeBERTa. */
export const bertFileNames = {
  tokenizer: 'tokenizer.json',
  tokenizerConfig: 'tokenizer_config.json',
  config: 'config.json',
  weights: 'model.safetensors',
} as const;

export interface KnownModel {
  readonly repository: string;
  /** A commit, so that the files never change. */
  readonly revision: string;
  /** By the path of each file. */
  readonly sha256: Readonly<Record<string, string>>;
}

/** How a model makes vectors. */
export interface SentenceModel {
  readonly files: Readonly<Record<string, string>>;
  /** What stood before each text when it was trained. */
  readonly prefixes?: { readonly text: string; readonly question: string };
  /** `cls` takes the vector of the first token. @default 'mean' */
  readonly pooling?: 'mean' | 'cls';
  readonly lowerCases?: boolean;
  readonly tokensMax?: number;
  /** How many zeros are appended to each vector. */
  readonly zeros?: number;
}

/** Models that are fetched at their first use. */
export const knownModels = {
  /** all-MiniLM-L6-v2, quantized: 23 MB, 384 dimensions, Apache-2.0. */
  minilm: {
    repository: 'Xenova/all-MiniLM-L6-v2',
    revision: '751bff37182d3f1213fa05d7196b954e230abad9',
    sha256: {
      [fileNames.tokenizer]: 'da0e79933b9ed51798a3ae27893d3c5fa4a201126cef75586296df9b4d2c62a0',
      [fileNames.tokenizerConfig]: '9261e7d79b44c8195c1cada2b453e55b00aeb81e907a6664974b4d7776172ab3',
      [fileNames.weights]: 'afdb6f1a0e45b715d0bb9b11772f032c399babd23bfc31fed1c170afc848bdb1',
    },
    files: fileNames,
  },
  /** e5-small-v2 (Wang et al. 2022), as its authors publish it: 134 MB, MIT. */
  e5: {
    repository: 'intfloat/e5-small-v2',
    revision: 'ffb93f3bd4047442299a41ebb6fa998a38507c52',
    sha256: {
      [bertFileNames.tokenizer]: 'd241a60d5e8f04cc1b2b3e9ef7a4921b27bf526d9f6050ab90f9267a1f9e5c66',
      [bertFileNames.tokenizerConfig]: 'ae83fa6ca0333117ff12606020af925d648667ef70d92ff7f27d781ba0ca4544',
      [bertFileNames.config]: '5dfb0363cd0243be179c03bcaafd1542d0fbb95e8cbcf575fff3e229342adc2f',
      [bertFileNames.weights]: '45bfa60070649aae2244fbc9d508537779b93b6f353c17b0f95ceccb1c5116c1',
    },
    files: bertFileNames,
    prefixes: { text: 'passage: ', question: 'query: ' },
    // It has 384 dimensions like minilm, but their vectors cannot be compared. Another length keeps them out of each other's spaces.
    zeros: 4,
  },
  /** paraphrase-multilingual-MiniLM-L12-v2 (Reimers and Gurevych 2020), as its authors publish it: 480 MB, Apache-2.0. */
  multilingual: {
    repository: 'sentence-transformers/paraphrase-multilingual-MiniLM-L12-v2',
    revision: 'e8f8c211226b894fcb81acc59f3b34ba3efd5f42',
    sha256: {
      [bertFileNames.tokenizer]: '2c3387be76557bd40970cec13153b3bbf80407865484b209e655e5e4729076b8',
      [bertFileNames.tokenizerConfig]: '5036ea374ffedd706e3bef33e2e0d6953cb868ef8a490e76e32ba0faa37a6b9b',
      [bertFileNames.config]: '6300193cb75e01cf80c96decef7187dfb33094d97cc1490b7ead6ff134476e4e',
      [bertFileNames.weights]: 'eaa086f0ffee582aeb45b36e34cdd1fe2d6de2bef61f8a559a1bbc9bd955917b',
    },
    files: bertFileNames,
    zeros: 8,
  },
} as const satisfies Record<string, KnownModel & SentenceModel>;

/** Whether this is the short name of a built-in model. */
export function isKnownModel(model: string): model is keyof typeof knownModels {
  return Object.hasOwn(knownModels, model);
}

/** How the output of a cross-encoder is read. */
export interface CrossEncoder {
  /** Brings its logits to the scale of ms-marco. */
  readonly scale?: { readonly times: number; readonly plus: number };
}

/** Cross-encoders that are fetched at their first use. */
export const knownRerankers = {
  /** ms-marco-MiniLM-L6-v2, as its authors publish it: 91 MB, Apache-2.0. */
  'ms-marco': {
    repository: 'cross-encoder/ms-marco-MiniLM-L6-v2',
    revision: '233902d25c440f23af6f7d6e94d2946bac0bee0a',
    sha256: {
      [bertFileNames.tokenizer]: 'd241a60d5e8f04cc1b2b3e9ef7a4921b27bf526d9f6050ab90f9267a1f9e5c66',
      [bertFileNames.tokenizerConfig]: 'a5c2e5a7b1a29a0702cd28c08a399b5ecc110c263009d17f7e3b415f25905fd8',
      [bertFileNames.config]: '380e02c93f431831be65d99a4e7e5f67c133985bf2e77d9d4eba46847190bacc',
      [bertFileNames.weights]: '821d1aa69520101d6e0737f78a042ae25b19e5cb9160701909d10434f4aeb0ae',
    },
  },
  /** mxbai-rerank-xsmall-v1, as its authors publish it: 150 MB, Apache-2.0. */
  mxbai: {
    repository: 'mixedbread-ai/mxbai-rerank-xsmall-v1',
    revision: 'b5c6e9da73abc3711f593f705371cdbe9e0fe422',
    sha256: {
      [bertFileNames.tokenizer]: '305674b4d785287feecfb5f73f24aa75e9b57c87c579cfe24fbd207987d4b4c4',
      [bertFileNames.tokenizerConfig]: 'aafc9f36a056307bf0cbfcbd42fe00d9df89083d23db6114466c8bfaedb09ce5',
      [bertFileNames.config]: '470a53befc79da411cc04e466770d9f219f3c14adb276bfa0a58df28774ceade',
      [bertFileNames.weights]: 'a29bc212faf59c136ad0fd5712ecd2346e7b32c44a25b690625bc9ecebb14b8f',
    },
    // Its logits begin at -6, and a step of them says as much as four of ms-marco.
    scale: { times: 4, plus: 13 },
  },
} as const satisfies Record<string, KnownModel & CrossEncoder>;

/** Whether a reranker is fetched by its name. Any other name is a folder. */
export function isKnownReranker(model: string): model is keyof typeof knownRerankers {
  return Object.hasOwn(knownRerankers, model);
}

/**
 * A name that is not known is taken for a folder, but is more often mistyped.
 *
 * @throws EngramError `unavailable` if there is no such folder
 */
export async function checkFolder(
  folder: string,
  known: readonly string[],
  files: Readonly<Record<string, string>>,
): Promise<void> {
  const isThere = await stat(folder).then(
    (found) => found.isDirectory(),
    // Other failures are reported when its files are read.
    ({ code }: NodeJS.ErrnoException) => code !== 'ENOENT' && code !== 'ENOTDIR',
  );
  if (isThere) return;
  throw new EngramError(
    'unavailable',
    `${JSON.stringify(folder)} is neither a known model (${known.join(', ')}) nor an existing directory`,
    { hint: `Name ${known.join(', ')}, or a directory with ${Object.values(files).join(', ')}.` },
  );
}

/**
 * Makes sure that a folder has the files of a known model, and fetches what is missing. A file that was fetched in part or has other
 * content is fetched again.
 *
 * @throws EngramError `unavailable` if a file can neither be read nor fetched
 */
export async function provideModel(
  { repository, revision, sha256 }: KnownModel,
  folder: string,
  hub: string | undefined,
): Promise<void> {
  const hint = `Set HTTPS_PROXY for a proxy or HF_ENDPOINT for a mirror, or copy its files to ${folder}: ${Object.keys(sha256).join(', ')}.`;
  for (const [path, hash] of Object.entries(sha256)) {
    const target = join(folder, path);
    if ((await hashOf(target).catch(() => undefined)) === hash) continue;
    const url = `${hubUrl(hub)}/${repository}/resolve/${revision}/${path}`;
    await download(url)
      .then((bytes) => saveFile(target, bytes, hash))
      .catch((error: Error) => {
        throw notThere(url, hint, reasonOf(error), error);
      });
  }
}

export function hubUrl(hub: string | undefined): string {
  return (hub ?? (process.env['HF_ENDPOINT']?.trim() || 'https://huggingface.co')).replace(/\/+$/, '');
}

/** Replaces a file in one step, because another process may fetch the same one. Resolves with its hash. */
export async function saveFile(target: string, bytes: Uint8Array, expectedHash?: string): Promise<string> {
  await mkdir(dirname(target), { recursive: true });
  const written = `${target}.${randomUUID()}`;
  try {
    await writeFile(written, bytes);
    const hash = await hashOf(written);
    if (hash !== (expectedHash ?? hash)) throw new Error('its checksum does not match');
    await replaceFile(written, target);
    return hash;
  } finally {
    await removePath(written, { force: true });
  }
}

/** `fetch` only says that it failed. The reason is its innermost cause. */
export function reasonOf({ message, cause, code }: NodeJS.ErrnoException): string {
  return isError(cause) ? reasonOf(cause) : message || String(code);
}

export function notThere(url: string, hint: string, why: string, cause?: unknown): EngramError {
  return new EngramError('unavailable', `the model cannot be fetched from ${url}: ${why}`, { hint, cause });
}

/** In pieces, because a node serves requests meanwhile. */
async function hashOf(file: string): Promise<string> {
  const hash = createHash('sha256');
  for await (const piece of createReadStream(file, { highWaterMark: 2 ** 20 })) hash.update(piece as Buffer);
  return hash.digest('hex');
}
