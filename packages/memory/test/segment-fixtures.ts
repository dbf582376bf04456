import { cpSync, existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseMemoryId, parseSpaceId } from '@engram/kernel';
import { open as openLmdb, type Database } from 'lmdb';
import { expect, onTestFinished } from 'vitest';
import { metadataKeys } from '../src/core/reserved-names.js';
import { nextVersion, slotOfKey } from '../src/node/keyed/version-ids.js';
import { completeDraft } from '../src/node/records/draft.js';
import { openMemoryStore } from '../src/node/memory-store.js';
import type { Operation, StoreOperation } from '../src/node/records/operation.js';
import type { MemoryStore } from '../src/node/store-contract.js';

export const space = parseSpaceId('travel');
export const idOf = (number: number) => parseMemoryId(`m${String(number).padStart(4, '0')}`);
export const range = (from: number, to: number) => Array.from({ length: to - from }, (_, at) => from + at);
export const memoryOf = (number: number, content = `ferry ${number} to island${number % 7}`, more = {}) =>
  completeDraft({ space, content, tags: [], ...more }, idOf(number), number);
export const stored = (...given: Parameters<typeof memoryOf>): Operation => ({
  kind: 'store',
  memory: memoryOf(...given),
});
export const forgotten = (number: number): Operation => ({ kind: 'forget', space, id: idOf(number), atMs: 1 });

/** A later `stamp` replaces the memory of the same number. */
export function put(number: number, stamp: number, content: string, more = {}): StoreOperation {
  const key = `key${number}`;
  const id = nextVersion(slotOfKey(key), undefined, stamp, BigInt(stamp));
  const memory = memoryOf(number, content, more);
  return { kind: 'store', memory: { ...memory, id, metadata: { ...memory.metadata, [metadataKeys.key]: key } } };
}

export function apply(store: MemoryStore, operations: readonly Operation[]): void {
  const first = store.applied.lsn + 1;
  store.apply(
    operations.map((operation, at) => ({
      lsn: first + at,
      hlc: 1n,
      partition: 0,
      epoch: 1,
      seq: first + at,
      operation,
    })),
  );
}

export function newDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'engram-segments-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

export async function opened(directory: string) {
  const problems: string[] = [];
  const store = await openMemoryStore({
    directory,
    segmentFromMemories: 50,
    onSegmentProblem: (_space, reason) => problems.push(reason),
    onDamagedMemory: () => undefined,
  });
  onTestFinished(() => store.close());
  return { store, problems };
}

/** A stopped store with a segment. */
export async function filled(more: readonly Operation[] = [], count = 60): Promise<string> {
  const directory = newDirectory();
  const { store } = await opened(directory);
  apply(store, [...range(0, count).map((number) => stored(number)), ...more]);
  await store.close();
  expect(filesOf(directory)).toHaveLength(1);
  return directory;
}

export function filesOf(directory: string): string[] {
  const segments = join(directory, 'segments');
  return existsSync(segments) ? readdirSync(segments).map((name) => join(segments, name)) : [];
}

/** What a kill would leave, once the store has committed. */
export async function afterCrash(store: MemoryStore, directory: string, withSegments = true): Promise<string> {
  await store.flush();
  const copy = newDirectory();
  cpSync(directory, copy, { recursive: true });
  if (!withSegments) for (const file of filesOf(copy)) rmSync(file);
  return copy;
}

export async function changeFile(
  directory: string,
  change: (table: (name: string) => Database) => void,
): Promise<void> {
  const root = openLmdb({ path: directory, noSubdir: false, maxDbs: 8 });
  change((name) => root.openDB(name, { encoding: 'binary' }));
  await root.close();
}

export const seenIn = (store: MemoryStore) => ({
  spaces: store.spaces(),
  totals: store.spaceDirectory.totals,
  digest: store.digests.of(0),
  expired: [...store.expired(Infinity)].map(([, ids]) => ids.toSorted()),
  recalls: ['ferry to island3', 'lighthouse', 'islnd5'].map((text) => store.recall([space], { text }, { limit: 30 })),
});
