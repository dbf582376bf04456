import { LogReplay } from '@engram/replication/internal/core';
import { expect, test } from 'vitest';
import { storedEnds } from './stored-ends.js';

const record = {
  partition: 0,
  promised: 2,
  seq: 4,
  lsn: 10,
  lineage: [{ epoch: 2, firstSeq: 1 }],
  setAside: [],
  takenUp: [],
};
const logged = (lsn: number, epoch: number, seq: number) => ({
  lsn,
  entry: { partition: 0, epoch, seq, hlc: 0n, payload: Uint8Array.of(0) },
});
const fifth = [logged(11, 2, 5)];

test.each([
  ['a later entry counts', {}, [logged(11, 3, 5)], { epoch: 3, seq: 5, promised: 3 }],
  ['a diverged entry does not', {}, [logged(10, 1, 9)], {}],
  ['a refill is under way', { refillTo: 5 }, [], { isStale: true }],
  ['a refill has ended', { refillTo: 5 }, fifth, { seq: 5 }],
  ['a snapshot awaits its next entry', { awaitsEntries: true }, [], { seq: 3 }],
  ['it has that entry', { awaitsEntries: true }, fifth, { seq: 5 }],
  ['it awaits a further one', { awaited: { after: 4, to: 6 } }, fifth, { seq: 3 }],
  ['it has all', { awaited: { after: 4, to: 5 } }, fifth, { seq: 5 }],
])('the end of a stopped replica: %s', (_, more, entries, end) => {
  const replay = new LogReplay([{ ...record, ...more }]);
  for (const entry of entries) replay.add(entry);
  const ends = storedEnds(replay);
  expect(ends.get(0)).toEqual({ epoch: 2, seq: 4, promised: 2, ...end });
});
