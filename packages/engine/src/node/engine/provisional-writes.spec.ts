import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseMemoryId, parseNodeId, parseSpaceId } from '@engram/kernel';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { ProvisionalWrites, type ProvisionalOperation } from './provisional-writes.js';

const [space, other] = [parseSpaceId('travel'), parseSpaceId('kitchen')];
const store = (id: string, content = id, of = space): ProvisionalOperation => ({
  kind: 'store',
  memory: { id: parseMemoryId(id), space: of, content, tags: [], confidence: 0.7, whenMs: 1, storedAtMs: 1 },
});
const forget = (id: string): ProvisionalOperation => ({ kind: 'forget', space, id: parseMemoryId(id), atMs: 2 });

let directory: string;
beforeEach(() => void (directory = mkdtempSync(join(tmpdir(), 'engram-provisional-'))));
afterEach(() => rmSync(directory, { recursive: true, force: true }));
const open = (): Promise<ProvisionalWrites> => ProvisionalWrites.open({ directory }, parseNodeId('a'));
const all = (writes: ProvisionalWrites) => writes.first(100, Infinity, () => true);

test('writes survive a restart until a log has them, and a later write to the same memory replaces the earlier one', async () => {
  const writes = await open();
  for (const operation of [store('a'), store('b'), store('c', 'c', other), forget('b')]) await writes.add(operation);
  expect(writes.first(100, Infinity, (of) => of === other)).toEqual([store('c', 'c', other)]);
  // What was replaced meanwhile is not what was replicated.
  await writes.replicated([store('a'), store('b')]);
  await writes.close();

  const again = await open();
  expect(all(again)).toEqual([store('c', 'c', other), forget('b')]);
  expect([again.count, again.has(space), again.get(space, parseMemoryId('b'))]).toEqual([2, true, forget('b')]);
  await again.replicated(all(again));
  await again.close();

  const empty = await open();
  expect([all(empty), empty.has(space)]).toEqual([[], false]);
  await empty.close();
});

test('a purge spares a write that still waits for the disk', async () => {
  const writes = await open();
  await Promise.all([writes.add(store('a')), expect(writes.purge()).rejects.toThrow('wait')]);
  await writes.close();
  const again = await open();
  expect(all(again)).toEqual([store('a')]);
  await again.close();
});
