import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import type { LogFileSystem, LogRecoveryReport } from '@engram/replication';
import { recordedFormat } from './data-directory.js';
import { readText, writeDurably } from './durable-file.js';
import { incompleteDirectory } from './missing-files.js';

const inventoryFormat = 5;
/** Files that only some nodes have, and that no node deletes. */
const lastingFiles = ['recovery.json'];

type Checkpoints = ReadonlyMap<number, { readonly lsn: number }>;

interface Listed {
  /** The log must have every later entry. */
  readonly durableLsn: number;
  readonly checkpoints: readonly (readonly [partition: number, lsn: number])[];
  readonly files: readonly string[];
}

/**
 * The file `inventory` says what the directory of a library node holds at least: a CRC-32, a space, and JSON. It is written
 * after the checkpoints that it lists, and before the log or a replica relies on them.
 */
export class Inventory {
  readonly #files: LogFileSystem;
  readonly #directory: string;
  readonly #path: string;
  #durableLsn = 0;
  #saved: string | undefined;

  constructor(files: LogFileSystem, directory: string) {
    this.#files = files;
    this.#directory = directory;
    this.#path = join(directory, 'inventory');
  }

  /** The checkpoints have all entries up to this one. */
  get durableLsn(): number {
    return this.#durableLsn;
  }

  /** @throws EngramError `store_damaged` unless the checkpoints and the log together have every entry */
  async check(
    found: Checkpoints,
    { firstLsn, nextLsn }: Pick<LogRecoveryReport, 'firstLsn' | 'nextLsn'>,
  ): Promise<void> {
    // Without the file, any checkpoint may stand for what the log has dropped.
    const { durableLsn = found.size > 0 ? firstLsn - 1 : 0, checkpoints = [], files = [] } = (await this.#read()) ?? {};
    const pathOf = (partition: number): string => join(this.#directory, 'checkpoints', String(partition));
    const log = `The log in ${join(this.#directory, 'wal')}`;
    for (const [partition, lsn] of checkpoints)
      if ((found.get(partition)?.lsn ?? -1) < lsn)
        throw incompleteDirectory(
          `The checkpoint ${pathOf(partition)} is ${found.has(partition) ? 'an older copy' : 'missing'}.`,
        );
    if (firstLsn > durableLsn + 1)
      throw incompleteDirectory(`${log} begins at entry ${firstLsn}, but the checkpoints end at entry ${durableLsn}.`);
    for (const [partition, { lsn }] of found)
      if (lsn >= nextLsn) throw incompleteDirectory(`${log} ends before entry ${lsn}, which ${pathOf(partition)} has.`);
    const present = await this.#lastingFiles();
    for (const name of files)
      if (!present.includes(name)) throw incompleteDirectory(`${join(this.#directory, name)} is missing.`);
    this.#durableLsn = durableLsn;
  }

  /** Writes nothing while the node may go back to a release that would not keep the file current. Calls must not overlap. */
  async save(saved: Checkpoints, durableLsn: number): Promise<void> {
    this.#durableLsn = Math.max(this.#durableLsn, durableLsn);
    if (this.#saved === undefined && ((await recordedFormat(this.#directory, this.#files)) ?? 1) < inventoryFormat)
      return;
    const json = JSON.stringify({
      durableLsn: this.#durableLsn,
      checkpoints: [...saved].map(([partition, { lsn }]) => [partition, lsn] as const).sort(([a], [b]) => a - b),
      files: await this.#lastingFiles(),
    } satisfies Listed);
    if (json === this.#saved) return;
    await writeDurably(this.#path, `${crc32(json)} ${json}\n`, this.#files);
    this.#saved = json;
  }

  async #read(): Promise<Listed | undefined> {
    const text = await readText(this.#path, this.#files);
    if (text === undefined) return undefined;
    const [, sum, json] = /^(\d+) (.*)\n$/.exec(text) ?? [];
    if (json === undefined || crc32(json) !== Number(sum)) throw incompleteDirectory(`${this.#path} is damaged.`);
    this.#saved = json;
    return JSON.parse(json) as Listed;
  }

  async #lastingFiles(): Promise<readonly string[]> {
    const names = await this.#files.list(this.#directory);
    return lastingFiles.filter((name) => names.includes(name));
  }
}
