import { deepStrictEqual, strictEqual } from 'node:assert';
import { mix32 } from '@engram/kernel/internal/core';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { cases } from '../../../../../tools/testing/test-tier.js';
import { Timeline } from './timeline.js';

/** Each ordinal is its own time here, so the expected order is that of the numbers. */
const ascending = (a: number, b: number): number => a - b;
const times = fc
  .tuple(fc.nat(3_000), fc.nat())
  .map(([length, seed]) => [...new Set(Array.from({ length }, (_, at) => (mix32(seed + at) >>> 0) % 100_001))]);

test('a timeline is ordered for any order of insertion', async () => {
  await fc.assert(
    fc.property(times, (members) => {
      const timeline = new Timeline(ascending);
      for (const member of members) timeline.insert(member);
      const sorted = [...members].sort(ascending);
      deepStrictEqual([...timeline.forwardFrom({ chunk: 0, slot: 0 })], sorted);
      deepStrictEqual([...timeline.backwardFrom(timeline.end)], sorted.toReversed());
      expect([timeline.first(), timeline.last(), timeline.size]).toEqual([sorted[0], sorted.at(-1), sorted.length]);
    }),
    { numRuns: cases(30) },
  );
});

test('removed members leave no trace', async () => {
  await fc.assert(
    fc.property(times, fc.integer({ min: 1, max: 5 }), (members, every) => {
      const timeline = new Timeline(ascending);
      for (const member of members) timeline.insert(member);
      const gone = members.filter((_, i) => i % every === 0);
      for (const member of gone) timeline.remove(member);
      const left = members.filter((_, i) => i % every !== 0).sort(ascending);
      deepStrictEqual([...timeline.forwardFrom({ chunk: 0, slot: 0 })], left);
    }),
    { numRuns: cases(20) },
  );
});

test('the members before and after any position are all members together', async () => {
  await fc.assert(
    fc.property(times, fc.nat(100_000), (members, time) => {
      const timeline = new Timeline(ascending);
      for (const member of members) timeline.insert(member);
      const place = timeline.firstWhere((member) => member >= time);
      expect([...timeline.backwardFrom(place)].every((member) => member < time)).toBe(true);
      deepStrictEqual(
        [...timeline.backwardFrom(place)].toReversed().concat([...timeline.forwardFrom(place)]),
        [...members].sort(ascending),
      );
    }),
    { numRuns: cases(20) },
  );
});

test('the members around a member are those next to it in order', async () => {
  await fc.assert(
    fc.property(times, fc.nat(20), fc.nat(100_000), (members, reach, keptFrom) => {
      const timeline = new Timeline(ascending);
      for (const member of members) timeline.insert(member);
      const isKept = (member: number): boolean => member >= keptFrom || member % 4 === 0;
      for (const member of members) if (!isKept(member)) timeline.remove(member);
      const sorted = members.filter(isKept).sort(ascending);
      for (const [i, member] of sorted.entries()) {
        const first = Math.max(0, i - reach);
        const { ordinals, at } = timeline.around(member, reach);
        strictEqual(at, i - first);
        strictEqual(ordinals.length, Math.min(sorted.length, i + reach + 1) - first);
        strictEqual(
          ordinals.findIndex((ordinal, place) => ordinal !== sorted[first + place]),
          -1,
        );
      }
    }),
    { numRuns: 10 },
  );
});

test('removing a missing member fails an assertion', () => {
  const timeline = new Timeline(ascending);
  timeline.insert(1);
  expect(() => timeline.remove(2)).toThrow(/timeline/);
});
