import { mkdir, readFile } from 'node:fs/promises';
import { setTimeout as pause } from 'node:timers/promises';
import { EngramError, type Fetch } from '@engram/client';
import { isOwn, readLocalAccess, type LocalAccess } from '../access/local-access.js';
import { runNode, type NodeProcessOptions } from './node-process.js';
import { pinnedFetch } from './pinned-fetch.js';

/** How often to look whether a node that starts is ready. */
const lookEveryMs = 50;
/** A node with a million memories may need half of this to start. */
const findMsMax = 40_000;
/** A node on the same machine that does not answer within this time is starting or stopping. */
const answerMs = 2_000;
/** The node ends when nobody has called it for a minute. */
const signOfLifeMs = 20_000;

export interface SharedNodeOptions extends NodeProcessOptions {
  /** Is told when the node has other models than this agent has named. */
  readonly warn?: (message: string) => void;
}

/** The node as it was found: its URL and key, and how to call it. */
interface Found extends LocalAccess {
  readonly fetch: Fetch;
  close(): void;
}

/**
 * The node of a data directory, which all agents of a user share. Whoever finds none starts one, and it ends a minute after the last
 * agent. So nobody has to start or stop a server, and nothing stays behind.
 *
 * Only an agent's start changes the models. Otherwise two agents with different models would end each other's node with every call.
 */
export class SharedNode {
  readonly #options: SharedNodeOptions;
  readonly #life: NodeJS.Timeout;
  #found: Promise<Found> | undefined;
  #hasLooked = false;
  #hasFound = false;
  #warned: string | undefined;
  #isClosed = false;

  constructor(options: SharedNodeOptions) {
    this.#options = options;
    this.#life = setInterval(() => {
      if (this.#found) void this.fetch('http://node/livez', {}).catch(() => undefined);
    }, signOfLifeMs).unref();
  }

  /** For a client. The host of the URL has no meaning. Fails while the node is started again; the client repeats the call. */
  readonly fetch: Fetch = async (url, init) => {
    this.#found ??= this.#find();
    const found = this.#found;
    try {
      const { url: base, key, fetch: call } = await found;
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
    const { dataDirectory } = this.#options;
    const mayReplace = !this.#hasLooked;
    this.#hasLooked = true;
    await this.#prepare();
    let starting = false;
    let failure: EngramError | undefined;
    for (const began = performance.now(); !this.#isClosed; await pause(lookEveryMs)) {
      const known = await readLocalAccess(dataDirectory);
      const found = known?.certificate_file === undefined ? undefined : await answering(known, known.certificate_file);
      if (found && (!mayReplace || this.#otherModels(found).length === 0)) return this.#accepted(found);
      if (found) await stop(found);
      if (failure) throw failure;
      if (performance.now() - began > findMsMax)
        throw new EngramError('data_directory_locked', `another program has ${dataDirectory}`, {
          hint: 'If it is a node that you started, name it with --url. Otherwise end it, or use another --data-dir.',
        });
      if (starting) continue;
      starting = true;
      // A node that has ended comes back with the models that it had.
      void runNode({ ...this.#options, ...(this.#hasFound && { embedder: undefined, reranker: undefined }) })
        .catch(
          ({ message }: Error) =>
            new EngramError('invalid_config', `the memories cannot be opened: ${message}`, {
              hint: 'Name another directory with --data-dir.',
            }),
        )
        .then((error) => {
          failure = error;
          starting = false;
        });
    }
    throw new EngramError('shutting_down', 'this client has ended', { hint: 'Start it again.' });
  }

  /** What the node has instead of the models that this agent has named. */
  #otherModels(found: Found): readonly string[] {
    return (['embedder', 'reranker'] as const)
      .filter((kind) => this.#options[kind] !== undefined && this.#options[kind] !== (found[kind] ?? ''))
      .map((kind) => `${kind} ${found[kind] ?? 'none'} instead of ${this.#options[kind]}`);
  }

  #accepted(found: Found): Found {
    this.#hasFound = true;
    const other = this.#otherModels(found).join(', ');
    if (other !== '' && other !== this.#warned)
      this.#options.warn?.(
        `this agent goes on with the models of the shared node: ${other}. Give all agents the same models, or each its own --data-dir.`,
      );
    this.#warned = other;
    return found;
  }

  async #prepare(): Promise<void> {
    const { dataDirectory } = this.#options;
    const problem = await mkdir(dataDirectory, { recursive: true, mode: 0o700 }).then(
      () => undefined,
      ({ message }: Error) => message,
    );
    if (problem !== undefined)
      throw new EngramError('invalid_config', `the data directory cannot be used: ${problem}`, {
        hint: 'Name another one with --data-dir.',
      });
    if (!(await isOwn(dataDirectory)))
      throw new EngramError('forbidden', `${dataDirectory} belongs to another user, or others may change it`, {
        hint: 'Name a directory of your own with --data-dir, or take the permissions of others away.',
      });
  }
}

/** After a crash, the file still names the node that is gone, and its port may be that of another program. */
async function answering(access: LocalAccess, certificateFile: string): Promise<Found | undefined> {
  const { fetch, close } = pinnedFetch(await readFile(certificateFile, 'utf8'));
  try {
    const headers = { authorization: `Bearer ${access.key}` };
    const signal = AbortSignal.timeout(answerMs);
    const { status } = await fetch(`${access.url}/api/v1/system/health`, { headers, signal });
    if (status !== 401) return { ...access, fetch, close };
  } catch {
    // Nobody with the key of the certificate answers.
  }
  close();
  return undefined;
}

/** The node runs without the model that this agent wants at its start. The other agents find the next one, which has it. */
async function stop({ url, key, fetch, close }: Found): Promise<void> {
  await fetch(`${url}/api/v1/shutdown`, { method: 'POST', headers: { authorization: `Bearer ${key}` } }).catch(
    () => undefined,
  );
  close();
}
