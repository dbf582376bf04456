/** The standby in the README of replication, with a SQLite database as its store. Needs the build. */
import {
  createReadStream,
  createWriteStream,
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { openLog, type CommittedEntry } from '@engram/replication';
import sqlite from 'node-sqlite3-wasm';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../harness/free-ports.js';
import { root } from '../releases/releases.js';
import { examplesIn, readmeOf } from './readme.js';

/** A database that applies SQL statements from the log, each in one transaction with its position. */
class SqliteStore {
  database: sqlite.Database;
  restores = 0;
  readonly #path: string;
  #snapshots = 0;

  constructor(path: string) {
    this.#path = path;
    this.database = new sqlite.Database(path);
    this.database.exec('CREATE TABLE IF NOT EXISTS applied AS SELECT 0 AS position');
  }

  get position(): number {
    return Number(this.database.get('SELECT position FROM applied')!['position']);
  }

  apply({ position, bytes }: CommittedEntry): void {
    this.database.exec(`BEGIN; ${bytes}; UPDATE applied SET position = ${position}; COMMIT`);
  }

  /** Nothing is applied between the copy and the reading of the position, because both are synchronous. */
  snapshot() {
    const copy = `${this.#path}.snapshot-${++this.#snapshots}`;
    this.database.run('VACUUM INTO ?', copy);
    return { position: this.position, bytes: createReadStream(copy).on('close', () => rmSync(copy)) };
  }

  async restore({ bytes }: { bytes: AsyncIterable<Buffer> }): Promise<void> {
    await pipeline(bytes, createWriteStream(`${this.#path}.new`, { flush: true }));
    this.database.close();
    renameSync(`${this.#path}.new`, this.#path);
    this.database = new sqlite.Database(this.#path);
    this.restores++;
  }
}

test('a standby with an empty disk starts from a snapshot, and ends equal to its primary', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'engram-standby-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }));
  symlinkSync(join(root, 'node_modules'), join(directory, 'node_modules'), 'junction');
  const [example] = examplesIn(readmeOf('packages/replication', 'A standby of your own store'));
  writeFileSync(join(directory, 'standby.mjs'), example!.code);
  const { standBy } = createRequire(import.meta.url)(join(directory, 'standby.mjs'));
  const ports = await freePorts(3);
  const peers = Object.fromEntries([...'abc'].map((name, at) => [name, `127.0.0.1:${ports[at]}`]));
  async function start(name: string) {
    mkdirSync(join(directory, name));
    const store = new SqliteStore(join(directory, name, 'shop.db'));
    const snapshot = () => store.snapshot();
    const log = await openLog({ directory: join(directory, name, 'log'), name, peers, autoPromote: true, snapshot });
    const running = standBy(log, store);
    async function stop(): Promise<void> {
      await log.close();
      await running;
      if (store.database.isOpen) store.database.close();
    }
    onTestFinished(stop);
    return { store, log, stop };
  }
  // The result depends on the order of the statements, and on each running once.
  const change = (at: number): string =>
    `INSERT INTO items VALUES (${at % 20}, ${at}, zeroblob(100000)) ON CONFLICT DO UPDATE SET price = (price * 31 + ${at}) % 1000003`;
  const changes = (from: number): string[] => Array.from({ length: 30 }, (_, at) => change(from + at));
  const itemsOf = ({ database }: SqliteStore) => database.all('SELECT id, price, length(photo) FROM items ORDER BY id');

  const [a, b, c] = await Promise.all([start('a'), start('b'), start('c')]);
  await b.log.append('CREATE TABLE items (id INTEGER PRIMARY KEY, price INTEGER, photo BLOB)');
  const trimmed = (await b.log.append(changes(0))).at(-1)!;
  await expect.poll(() => Math.min(a.store.position, b.store.position, c.store.position)).toBe(trimmed);
  await c.stop();
  rmSync(join(directory, 'c'), { recursive: true });
  expect(await b.log.trim(trimmed)).toBeLessThan(trimmed);
  // The example saves its cursor only once in 1 000 positions.
  for (const { log } of [a, b]) await log.saveCursor('store', trimmed);
  await b.log.trim(trimmed);
  await expect.poll(() => Math.min(a.log.status().first, b.log.status().first)).toBeGreaterThan(trimmed);

  const replaced = await start('c');
  let last = 0;
  for (const statement of changes(30)) last = await b.log.append(statement);

  await expect.poll(() => Math.min(a.store.position, replaced.store.position)).toBe(last);
  expect(replaced.store.restores).toBe(1);
  expect(itemsOf(a.store)).toHaveLength(20);
  expect(itemsOf(replaced.store)).toEqual(itemsOf(a.store));
});
