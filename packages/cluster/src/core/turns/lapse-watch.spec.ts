import { beatMs, instant, parseNodeId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { LapseWatch } from './lapse-watch.js';

test('a lease has lapsed only if a majority of the voters has said so recently', () => {
  const voters = ['a', 'b', 'c'].map((id) => ({ id: parseNodeId(id), storageId: id }));
  const node = parseNodeId('holder');
  let attempt = 0;
  const watch = new LapseWatch({
    coordinator: { askLease: (_, request) => void (attempt = request.attempt) },
    voters: () => voters,
    doubts: () => true,
  });
  watch.watch(new Map([[node, 0]]), instant(0));
  const lapsesWith = (voter: number, beat: number) => {
    const now = instant(beat * beatMs * 1_000);
    watch.wake(now);
    watch.answered(voters[voter], { kind: 'state', attempt, node, runsOutInMs: 0 }, now);
    return watch.hasLapsed(node, now);
  };
  expect([lapsesWith(0, 0), lapsesWith(1, 10), lapsesWith(2, 11)]).toEqual([false, false, true]);
});
