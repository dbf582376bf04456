/** Where the keys of clients are kept: in a file of a node that runs alone, or in the cluster. */
import { dirname, join } from 'node:path';
import { EngramError, type Log } from '@engram/kernel';
import {
  filesOfDirectory,
  readText,
  writeDurably,
  type ReplicatedValue,
  type ReplicatedValues,
} from '@engram/cluster/internal/node';
import type { LogFileSystem } from '@engram/replication';
import { apiKeyOf, storedKey, type ApiKey } from './api-key.js';

export interface KeyStore {
  /**
   * The keys that this node knows now, by their id. Undefined while a node has not heard yet which keys its cluster has.
   */
  keys(): ReadonlyMap<string, ApiKey> | undefined;
  /**
   * Replaces a key by what `next` makes of it, and resolves once that is durable. Undefined removes the key. `next` may
   * be called more than once.
   */
  change(id: string, next: (present: ApiKey | undefined) => ApiKey | undefined): Promise<void>;
}

/** Name of the file in the data directory. */
const fileName = 'keys.json';

/** The keys of a node that runs alone, in a file that only the user of the node can read. */
export class KeyFile implements KeyStore {
  readonly #path: string;
  readonly #files: LogFileSystem;
  #keys: ReadonlyMap<string, ApiKey>;
  /** Resolves when the changes before have ended. */
  #turn: Promise<unknown> = Promise.resolve();

  private constructor(path: string, keys: ReadonlyMap<string, ApiKey>) {
    this.#path = path;
    this.#files = filesOfDirectory(dirname(path));
    this.#keys = keys;
  }

  /** @throws EngramError `store_damaged`: a node that cannot read its keys must not let everybody in, or nobody. */
  static async open(dataDirectory: string): Promise<KeyFile> {
    const path = join(dataDirectory, fileName);
    const text = await readText(path);
    return new KeyFile(path, text === undefined ? new Map() : readKeys(path, text));
  }

  keys(): ReadonlyMap<string, ApiKey> {
    return this.#keys;
  }

  change(id: string, next: (present: ApiKey | undefined) => ApiKey | undefined): Promise<void> {
    const changed = this.#turn.then(async () => {
      const keys = new Map(this.#keys);
      const key = next(keys.get(id));
      if (key === undefined) keys.delete(id);
      else keys.set(id, key);
      const stored = Object.fromEntries([...keys].map(([each, value]) => [each, storedKey(value)]));
      await writeDurably(this.#path, `${JSON.stringify(stored, null, 1)}\n`, this.#files);
      this.#keys = keys;
    });
    this.#turn = changed.catch(() => undefined);
    return changed;
  }
}

/** For a node of a cluster. Its own keys are not carried over, because the cluster could not tell which of them it has revoked since. */
export async function warnOfOwnKeys(dataDirectory: string, log: Pick<Log, 'warn'>): Promise<void> {
  // A file that is not used must not prevent the start.
  const file = await KeyFile.open(dataDirectory).catch(() => undefined);
  const names = Array.from(file?.keys().values() ?? [], ({ name }) => name);
  if (names.length === 0) return;
  log.warn(
    { file: join(dataDirectory, fileName), names },
    'the client keys that this node had while it ran alone do not work in a cluster; once the cluster has formed, replace them with `engram keys create`, and delete the file',
  );
}

function readKeys(path: string, text: string): ReadonlyMap<string, ApiKey> {
  try {
    return new Map(Object.entries(JSON.parse(text) as object).map(([id, stored]) => [id, apiKeyOf(id, stored)]));
  } catch (cause) {
    throw new EngramError('store_damaged', `The keys of this node cannot be read from ${path}.`, {
      hint: 'Restore the file from a backup. Without it the node starts with no keys, and you create new ones with `engram keys create`.',
      cause,
    });
  }
}

/** Where a cluster keeps its keys: small values that a majority agrees on, and of which every node has a copy. */
export interface ClusterValues {
  /** The values as this node knows them, by their name. Undefined while it knows no cluster. */
  present(): Readonly<Record<string, string>> | undefined;
  readonly values: Pick<ReplicatedValues, 'named'>;
}

/** Begins the names of the values that contain keys. */
const prefix = 'key/';
/** A key with one space and one secret takes about 200 of the 65 536 characters that all values have. */
const keysMax = 250;

/** The keys of a cluster. A revoked key is refused by each node as soon as it hears of the change. */
export class ClusterKeys implements KeyStore {
  readonly #cluster: ClusterValues;
  #known: { readonly from: object; readonly keys: ReadonlyMap<string, ApiKey> } | undefined;

  constructor(cluster: ClusterValues) {
    this.#cluster = cluster;
  }

  keys(): ReadonlyMap<string, ApiKey> | undefined {
    const from = this.#cluster.present();
    if (from === undefined) return undefined;
    // Most changes of the map leave the values as they are.
    if (this.#known?.from !== from) this.#known = { from, keys: keysIn(from) };
    return this.#known.keys;
  }

  async change(id: string, next: (present: ApiKey | undefined) => ApiKey | undefined): Promise<void> {
    const value: ReplicatedValue<ReturnType<typeof storedKey>> = this.#cluster.values.named(prefix + id);
    await value.change((present) => {
      const key = next(present && apiKeyOf(id, present));
      if (key !== undefined && present === undefined && (this.keys()?.size ?? 0) >= keysMax)
        throw new EngramError('capacity_exhausted', `A cluster has at most ${keysMax} keys.`, {
          hint: 'Revoke unused keys; `engram keys list` shows them.',
        });
      return key && storedKey(key);
    });
  }
}

/** Whether the values of a cluster contain a key. */
export function hasKeysIn(values: Readonly<Record<string, string>>): boolean {
  return Object.keys(values).some((name) => name.startsWith(prefix));
}

function keysIn(values: Readonly<Record<string, string>>): ReadonlyMap<string, ApiKey> {
  const keys = new Map<string, ApiKey>();
  for (const [name, text] of Object.entries(values)) {
    if (!name.startsWith(prefix)) continue;
    const id = name.slice(prefix.length);
    // A value is stored with the names of its latest changes behind it.
    keys.set(id, apiKeyOf(id, (JSON.parse(text) as readonly unknown[])[0]));
  }
  return keys;
}
