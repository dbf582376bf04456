import { mkdir, readFile } from 'node:fs/promises';
import { setTimeout as pause } from 'node:timers/promises';
import { EngramClient, EngramError, type Fetch } from '@engram/client';
import { EngramError as CommandError } from '@engram/kernel';
import { isDiskFull, unlessAborted } from '@engram/kernel/internal/node';
import { identityOf, isOwn, isSameDirectory, readLocalAccess, type LocalAccess } from '@engram/api/access/local-access';
import { modelRoles, noModel } from '@engram/api/models/model-names';
import type { Wire } from '@engram/contract/wire';
import { isOlder, version } from '@engram/common/version';
import { fullDiskError, unlessDiskFull } from './full-disk.js';
import { writeNote, type Settings } from './noted-models.js';
import { runNode, thisProgram, type NodeProcessOptions } from './node-process.js';
import { ownCertificateFile } from './own-certificate.js';
import { pinnedFetch } from './pinned-fetch.js';

/** How often to look whether a node that starts is ready. */
const lookEveryMs = 50;
/** A node with a million memories may need half of this to start. After it, the client learns why it waits, and asks again. */
const findMsMax = 20_000;
/** A node on the same machine that does not answer within this time is starting or stopping. */
const answerMs = 2_000;
/** The node ends when nobody has called it for a minute. */
const signOfLifeMs = 20_000;

export interface SharedNodeOptions extends NodeProcessOptions {
  /** How the reranker works, from the next start of the node on, whoever starts it. */
  readonly settings?: Settings | undefined;
  /** Is told when the node has other models or settings than this agent has named, or stays at an older version. */
  readonly warn?: (message: string) => void;
}

/** The node as it was found: its URL and key, and how to call it. */
interface Found extends LocalAccess {
  readonly fetch: Fetch;
  /** Its data directory, as it knows it. */
  readonly path: string;
  readonly version: string;
  close(): void;
}

/**
 * The node of a data directory, which all agents of a user share. Whoever finds none starts one, and it ends a minute after the last
 * agent. So nobody has to start or stop a server, and nothing stays behind.
 *
 * Only an agent's start changes the models. Otherwise two agents with different models would end each other's node with every call.
 * Its start also replaces the node of an older version, but only once: an older agent may be the first to start the next one.
 */
export class SharedNode {
  readonly #options: SharedNodeOptions;
  readonly #life: NodeJS.Timeout;
  #found: Promise<Found> | undefined;
  #hasLooked = false;
  #hasFound = false;
  /** The key of a node that has another directory. Asking it again would keep it running. */
  #foreignKey: string | undefined;
  #warned: string | undefined;
  #isClosed = false;

  constructor(options: SharedNodeOptions) {
    this.#options = options;
    this.#life = setInterval(() => {
      if (this.#found)
        void this.fetch('http://node/livez', { signal: AbortSignal.timeout(answerMs) }).catch(() => undefined);
    }, signOfLifeMs).unref();
  }

  /** For a client. The host of the URL has no meaning. Fails while the node is started again; the client repeats the call. */
  readonly fetch: Fetch = async (url, init) => {
    this.#found ??= this.#find();
    const found = this.#found;
    try {
      // A call ends in time, also while the search for the node goes on.
      const { url: base, key, fetch: call } = await unlessAborted(found, init.signal);
      const { pathname, search } = new URL(url);
      const headers = { ...(init.headers as Record<string, string>), authorization: `Bearer ${key}` };
      return await call(base + pathname + search, { ...init, headers });
    } catch (error) {
      if (this.#found === found && !init.signal?.aborted) {
        this.#found = undefined;
        void found.then(({ close }) => close()).catch(() => undefined);
      }
      throw error;
    }
  };

  /** Leaves the node to the other agents. */
  async close(): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#life);
    await this.#found?.then(
      ({ close }) => close(),
      () => undefined,
    );
  }

  async #find(): Promise<Found> {
    const { dataDirectory, models, settings = {} } = this.#options;
    const mayReplace = !this.#hasLooked;
    this.#hasLooked = true;
    await this.#prepare();
    if (mayReplace && (models.reranker !== undefined || Object.keys(settings).length > 0))
      await writeNote(dataDirectory, 'settings', settings).catch((error: unknown) => {
        unlessDiskFull(error);
        this.#options.warn?.('the settings of the reranker stay as they were, because the disk is full.');
      });
    let starting = false;
    let failure: EngramError | undefined;
    let outdatedKey: string | undefined;
    for (const began = performance.now(); !this.#isClosed; await pause(lookEveryMs)) {
      const found = await this.#ownNode();
      if (found && mayReplace && this.#mayUpgrade(found)) outdatedKey ??= found.key;
      // A node that does not stop is better than none.
      const isOutdated = found?.key === outdatedKey && performance.now() - began < findMsMax / 2;
      if (found && !isOutdated && (!mayReplace || this.#otherModels(found).length === 0)) return this.#accepted(found);
      if (found) await stop(found);
      if (failure) throw failure;
      if (performance.now() - began > findMsMax) throw notFound(dataDirectory);
      if (starting) continue;
      starting = true;
      // A node that has ended comes back with the models that it had.
      void runNode({ ...this.#options, ...(this.#hasFound && { models: {} }) })
        .catch((error: Error) => startError(error, dataDirectory))
        .then((error) => {
          failure = error;
          starting = false;
        });
    }
    throw new EngramError('shutting_down', 'this client has ended', { hint: 'Start it again.' });
  }

  /** The node of this directory, if it answers. In a copy of a directory, the file names the node of the original. */
  async #ownNode(): Promise<Found | undefined> {
    const { dataDirectory } = this.#options;
    const known = await readLocalAccess(dataDirectory);
    if (known?.certificate_file === undefined || known.key === this.#foreignKey) return undefined;
    const { directory_id: identity, certificate_file: certificateFile } = known;
    if (identity !== undefined && identity !== (await identityOf(dataDirectory))) return undefined;
    const found = await answering(known, [certificateFile, ownCertificateFile(dataDirectory)]);
    if (found === undefined || (await isSameDirectory(found.path, dataDirectory))) return found;
    // A node that was started by hand may be in a container, and have another path for the same directory.
    if (identity !== undefined && certificateFile !== ownCertificateFile(found.path)) return found;
    found.close();
    // It would create its next files at the old path.
    if (identity !== undefined)
      throw new EngramError('unavailable', `${dataDirectory} was moved from ${found.path} while its node ran`, {
        hint: `Close your agents and wait a minute for that node to end, or end its process ${found.pid}.`,
        retryable: false,
      });
    this.#foreignKey = known.key;
    return undefined;
  }

  #isOlder(found: Found): boolean {
    return isOlder(found.version, this.#options.program.version ?? version);
  }

  /** Not a node that was started by hand, nor one with models that this program cannot run. */
  #mayUpgrade(found: Found): boolean {
    const keepsModels = this.#options.program.canRunModels || modelRoles.every((role) => !found[role]);
    return this.#isOlder(found) && found.certificate_file === ownCertificateFile(found.path) && keepsModels;
  }

  /** What the node has instead of the models that this agent has named. */
  #otherModels(found: Found): readonly string[] {
    const { models } = this.#options;
    return modelRoles
      .map((role) => ({ role, has: found[role] ?? noModel, wanted: models[role] }))
      .filter(({ has, wanted }) => wanted !== undefined && has !== (wanted || noModel))
      .map(({ role, has, wanted }) => `${role} ${has} instead of ${wanted}`);
  }

  #accepted(found: Found): Found {
    if (!this.#hasFound && this.#isOlder(found))
      this.#options.warn?.(
        `the shared node still runs Engram ${found.version}. Run engram setup again for each client and restart them, or restart the node if you started it.`,
      );
    this.#hasFound = true;
    const other = this.#otherModels(found).join(', ');
    if (other !== '' && other !== this.#warned)
      this.#options.warn?.(
        `this agent continues with the models of the shared node: ${other}. Give all agents the same models, or each its own --data-dir.`,
      );
    this.#warned = other;
    return found;
  }

  async #prepare(): Promise<void> {
    const { dataDirectory } = this.#options;
    const problem = await mkdir(dataDirectory, { recursive: true, mode: 0o700 }).then(
      () => undefined,
      (error: Error) => error,
    );
    if (isDiskFull(problem)) throw fullDiskError(dataDirectory);
    if (problem !== undefined)
      throw new EngramError('invalid_config', `the data directory cannot be used: ${problem.message}`, {
        hint: 'Name another one with --data-dir.',
      });
    if (!(await isOwn(dataDirectory)))
      throw new EngramError('forbidden', `${dataDirectory} belongs to another user, or others may change it`, {
        hint: 'Name a directory of your own with --data-dir, or remove the write permission of other users.',
      });
  }
}

/**
 * For a command that calls the node by itself. Without calls, the node ends after a minute.
 *
 * @throws the EngramError of the kernel, which commands know how to report
 */
export async function ensureNode(dataDirectory: string, timeoutMs: number, signal: AbortSignal): Promise<void> {
  const node = new SharedNode({ dataDirectory, models: {}, program: thisProgram() });
  try {
    await new EngramClient({ fetch: node.fetch, timeoutMs }).spaces({ signal });
  } catch (error) {
    if (!(error instanceof EngramError)) throw error;
    const isLate = error.code === 'deadline_exceeded';
    const { message, hint } = isLate ? notFound(dataDirectory) : error;
    throw new CommandError('unavailable', message, { hint, cause: error });
  } finally {
    await node.close();
  }
}

function startError(error: Error, dataDirectory: string): EngramError {
  if (isDiskFull(error)) return fullDiskError(dataDirectory);
  return new EngramError('invalid_config', `the memories cannot be opened: ${error.message}`, {
    hint: 'Remove that cause, and call again. Another --data-dir would begin without these memories.',
  });
}

function notFound(dataDirectory: string): EngramError {
  return new EngramError('unavailable', `the node of ${dataDirectory} is still starting, or another program has it`, {
    hint: 'Call again. If you started a node on that directory yourself, name it with --url, or use another --data-dir.',
    retryable: true,
  });
}

/**
 * After a crash, the file still names the node that is gone, and its port may be that of another program.
 *
 * @param certificateFiles Where its certificate is, and where that is if the data directory was moved.
 */
async function answering(access: LocalAccess, certificateFiles: readonly [string, string]): Promise<Found | undefined> {
  const certificate = await readFile(certificateFiles[0], 'utf8')
    .catch(() => readFile(certificateFiles[1], 'utf8'))
    .catch(() => undefined);
  if (certificate === undefined) return undefined;
  const { fetch, close } = pinnedFetch(certificate);
  try {
    const headers = { authorization: `Bearer ${access.key}` };
    const signal = AbortSignal.timeout(answerMs);
    const response = await fetch(`${access.url}/api/v1/system/status`, { headers, signal });
    const { data_directory: path, version: itsVersion = '' } = (await response.json()) as Partial<Wire<'SystemStatus'>>;
    if (path !== undefined) return { ...access, path, version: itsVersion, fetch, close };
  } catch {
    // Nobody with the key of the certificate answers.
  }
  close();
  return undefined;
}

/** The node lacks the model or the version that this agent wants at its start. The other agents find the next one. */
async function stop({ url, key, fetch, close }: Found): Promise<void> {
  const request = {
    method: 'POST',
    headers: { authorization: `Bearer ${key}` },
    signal: AbortSignal.timeout(answerMs),
  };
  await fetch(`${url}/api/v1/shutdown`, request).catch(() => undefined);
  close();
}
