import { ManualClock, parseMemoryId, parseSpaceId } from '@engram/kernel';
import type { Operation } from '@engram/memory';
import { expect, test } from 'vitest';
import { LeftOut } from '../backup/left-out.js';
import { Repairs } from './repairs.js';
import { encodeChunk } from './snapshot-chunk.js';

const space = parseSpaceId('notes');
const keyOf = (id: string) => ({ space, id: parseMemoryId(id) });
const stored = (id: string): Operation => ({
  kind: 'store',
  memory: { ...keyOf(id), content: id, tags: [], confidence: 1, whenMs: 1, storedAtMs: 1 },
});

/** A store with damaged memories, and another replica that has these. */
function damaged(ids: string[], ofOther: string[], meanwhile = (_states: Map<string, string>): unknown => undefined) {
  const states = new Map(ids.map((id) => [id, 'damaged']));
  const list = () => ids.filter((id) => states.get(id) === 'damaged').map(keyOf);
  const store = {
    damaged: () => list().length,
    integrity: { damaged: list, watch: () => {} },
    lookup: (_: string, id: string) => ({ kind: states.get(id) ?? 'absent' }),
    merge: (operations: { memory: { id: string } }[]) =>
      operations.forEach(({ memory }) => states.set(memory.id, 'memory')),
    conflict: () => undefined,
    read: (keys: { id: string }[]) => keys.map(({ id }) => stored(id)),
  } as never;
  const fetch = async (_partition: number, _keys: readonly string[], take: (part: Uint8Array) => number) => {
    meanwhile(states);
    take(encodeChunk(ofOther.map(stored)));
  };
  const repairs = new Repairs({
    store,
    replicas: () => ({ fetch }),
    partitionOf: () => 0,
    clock: new ManualClock(),
    log: undefined,
  });
  return {
    states,
    repairs,
    leftOut: new LeftOut({ store, repair: (memories) => repairs.repair(memories) }, () => true),
  };
}

test('a repair takes only what is still damaged', async () => {
  const { states, repairs } = damaged(['tea', 'gone'], ['tea', 'gone', 'unasked'], (now) => now.delete('gone'));
  await repairs.repair([keyOf('tea'), keyOf('gone')]);
  expect([...states]).toEqual([['tea', 'memory']]);
});

test('a backup gets a damaged memory once it is repaired, and fails if it stays damaged', async () => {
  const { leftOut } = damaged(['tea', 'lost'], ['tea']);
  leftOut.note();
  expect(await leftOut.next()).toEqual([stored('tea')]);
  await expect(leftOut.next()).rejects.toMatchObject({ details: { id: 'lost' } });
});
