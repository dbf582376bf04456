import type { NodeId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { ReplicaSet, type ReplicaReport } from './replica-set.js';

const [a, b, c] = ['a', 'b', 'c'] as [NodeId, NodeId, NodeId];
const set = new ReplicaSet([c, a, b]);
const empty = { founder: a, promised: 0, position: { epoch: 0, seq: 0 }, committed: 0, isPrimary: false };
const report = (id: NodeId, more?: Partial<ReplicaReport>): ReplicaReport => ({ ...empty, id, isVoter: true, ...more });

test('rival candidates get different terms, above every promise', () => {
  const reports = [report(a, { promised: 2 }), report(b, { promised: 64 * 1_207 + 5 })];
  const epochs = (isInterim: boolean) => [a, b, c].map((id) => set.nextEpoch(id, reports, isInterim));

  expect([...epochs(false), ...epochs(true)]).toEqual(
    [1_213, 1_208, 1_209, 1_210, 1_211, 1_212].map((term) => 64 * term),
  );
});

test('a primary renews its epoch only within its own term', () => {
  const first = set.nextEpoch(b, [report(a)], false);

  expect([0, 62, 63].map((step) => set.canRenew(first + step))).toEqual([true, true, false]);
  expect([0, 63, 64].map((step) => set.ownerOf(first + step))).toEqual([b, b, c]);
});

test('the epochs of format 1 keep their owners, and are not renewed', () => {
  expect([1, 2, 9].map((epoch) => set.ownerOf(epoch))).toEqual([a, b, c]);
  expect(set.canRenew(1)).toBe(false);
});

test('a replica that has lost its disk counts only if all replicas report', () => {
  const lost = { isVoter: false };

  expect(set.canElect([report(a), report(b)])).toBe(true);
  expect(set.canElect([report(a), report(b, lost)])).toBe(false);
  expect(set.canElect([report(a), report(b, lost), report(c, lost)])).toBe(true);
});

test('a later epoch is more advanced than a longer log', () => {
  const [long, late] = [report(a, { position: { epoch: 1, seq: 9 } }), report(b, { position: { epoch: 2, seq: 3 } })];

  expect(set.mostAdvanced(long, [long, late])).toBe(late);
});

test('an empty directory waits for all replicas, and takes over their highest promise', () => {
  const reports = [report(a), report(b, { logId: 'x', promised: 1 }), report(c, { logId: 'x', promised: 9 })];

  expect(set.admit(a, reports.slice(0, 2))).toBeUndefined();
  expect(set.admit(a, reports)).toEqual({ logId: 'x', promised: 9, isVoter: false });
});

test('only the first primary creates a log', () => {
  const reports = [report(a), report(b), report(c)];

  expect([set.admit(a, reports), set.admit(b, reports)]).toEqual([{ promised: 0, isVoter: true }, undefined]);
});

test('a majority does not win without a replica that has reported entries which their own primary has lost', () => {
  const at = (id: NodeId, seq: number) => report(id, { position: { epoch: 1, seq } });

  expect(set.areFencedEnough([at(a, 5), at(c, 5)], [at(a, 5), at(b, 6), at(c, 5)])).toBe(false);
  expect(set.areFencedEnough([at(b, 5), at(c, 5)], [at(a, 6), at(b, 5), at(c, 5)])).toBe(true);
});
