/** Applies an operation from a log of your own to the store. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { openMemoryStore, parseMemoryId, parseSpaceId, type Operation } from '@engram/memory';

const directory = await mkdtemp(join(tmpdir(), 'engram-readme-'));
const store = await openMemoryStore({ directory });
const space = parseSpaceId('travel');
const now = Date.now();
const memory = {
  id: parseMemoryId('m1'),
  space,
  content: 'Marta is allergic to peanuts',
  tags: [],
  confidence: 0.9,
  whenMs: now,
  storedAtMs: now,
};
const operation: Operation = { kind: 'store', memory };

store.checkCapacity(operation); // throws what speaks against it: a field that is wrong, another memory under that id, a full store
const lsn = store.applied.lsn + 1; // the position in your log, which goes on over restarts
store.apply([{ lsn, hlc: BigInt(now) << 16n, partition: 0, epoch: 1, seq: lsn, operation }]);

console.log(store.recall([space], { text: 'peanuts' }).hits[0]?.memory.content);
await store.close();
await rm(directory, { recursive: true });
