import type { MemoryId, SpaceId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { pinnedTag } from '../core/reserved-names.js';
import { ExpiryTimes } from './expiry-times.js';

const space = 'notes' as SpaceId;

function timesOf(...memories: [id: string, atMs: number, ...tags: string[]][]): ExpiryTimes {
  const times = new ExpiryTimes();
  for (const [id, atMs, ...tags] of memories) {
    const metadata = { 'engram.expires_at': new Date(atMs).toISOString() };
    times.added({ space, id: id as MemoryId, content: id, tags, confidence: 1, whenMs: 0, storedAtMs: 0, metadata });
  }
  return times;
}

test('a memory is due from its own time on, in every round until it is removed, unless it is pinned', () => {
  const times = timesOf(['late', 2_000], ['early', 1_000], ['pinned', 1_000, pinnedTag]);
  expect([999, 1_000, 1_999, 2_000].map((nowMs) => times.due(nowMs).get(space))).toEqual([
    undefined,
    ['early'],
    ['early'],
    ['late', 'early'],
  ]);
  times.removed(space, 'early' as MemoryId);
  expect(times.due(2_000).get(space)).toEqual(['late']);
  times.spaceRemoved(space);
  expect(times.due(2_000).size).toBe(0);
});

test('restored times become due as the original ones do', () => {
  const times = new ExpiryTimes();
  times.restore(space, timesOf(['late', 2_000], ['early', 1_000]).of(space));
  expect([999, 1_000, 2_000].map((nowMs) => times.due(nowMs).get(space))).toEqual([
    undefined,
    ['early'],
    ['late', 'early'],
  ]);
});

test('memories become due that expire days after a round, or are added between two rounds', () => {
  const times = timesOf(['early', 1_000], ['distant', 1e9]);
  times.due(1_000);
  times.removed(space, 'early' as MemoryId);
  times.added({ space, id: 'new', tags: [], metadata: { 'engram.expires_at': new Date(5_000).toISOString() } });
  expect([4_999, 5_000, 1e9, 5_000].map((nowMs) => times.due(nowMs).get(space))).toEqual([
    undefined,
    ['new'],
    ['distant', 'new'],
    ['new'],
  ]);
});
