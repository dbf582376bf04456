import { deepStrictEqual, strictEqual } from 'node:assert';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { cases } from '../../../../../tools/testing/test-tier.js';
import { BlockLists } from './block-lists.js';
import { holdsAny } from './holders.js';
import { lengthFactor } from '../ranking/bm25.js';
import { rangeSize } from './count-column.js';
import { defaultRecallTuning } from '../options.js';
import { columnHoldersMin, countIn, ordinalIn, packPosting, Postings, termCountMax } from './postings.js';
import { Slices } from './slices.js';
import { imageOf, readImage } from '../table/table-image.js';

const tenWords = (): number => 10;
const listsOnly = (slices = new Slices()): Postings => new Postings(slices, tenWords, Infinity);
const termOf = (postings: Postings, term: number): number[] => [...postings.of(term)].sort((a, b) => a - b);

function remove(postings: Postings, ordinal: number, terms: Iterable<number> = [0]): void {
  postings.marks.add(ordinal);
  for (const term of terms) postings.remove(term, ordinal);
}

/** Returns the ordinals that are free now. */
function sweep(postings: Postings): number[] {
  const freed: number[] = [];
  while (!postings.sweepSome());
  postings.marks.clear((ordinal) => freed.push(ordinal));
  return freed;
}

function copyOf(slices: Slices, postings: Postings, holdersMin: number): [Slices, Postings] {
  const ownSlices = new Slices();
  const own = new Postings(ownSlices, tenWords, holdersMin);
  readImage(ownSlices, structuredClone(imageOf(slices)));
  readImage(own, structuredClone(imageOf(postings)));
  return [ownSlices, own];
}

test.each(
  [
    { forms: 'chains and columns', countMax: 12, stepsMax: 60, holders: [1, 10, Infinity], runs: 200 },
    { forms: 'blocks too @slow', countMax: 6_000, stepsMax: 14, holders: [1_000, 5_000, Infinity], runs: 60 },
  ].map((each) => [each.forms, each] as const),
)(
  'postings have what was added and not removed, through marks, sweeps and images of %s',
  async (_, { countMax, stepsMax, holders, runs }) => {
    const step = fc.record({
      kind: fc.constantFrom('add', 'add', 'add', 'remove', 'remove', 'remove-unread', 'sweep', 'image'),
      count: fc.noBias(fc.integer({ min: 1, max: countMax })),
      terms: fc.subarray([0, 1, 2, 3]),
      stride: fc.constantFrom(1, 2, 7),
    });
    const steps = fc.array(step, { minLength: stepsMax / 2, maxLength: stepsMax });
    await fc.assert(
      fc.property(steps, fc.constantFrom(...holders), (list, holdersMin) => {
        let slices = new Slices();
        let postings = new Postings(slices, tenWords, holdersMin);
        const termsOf = new Map<number, number[]>();
        const [marked, free]: number[][] = [[], []];
        const postingOf = (ordinal: number): number => packPosting(ordinal, 1 + (ordinal % 3));
        for (const { kind, count, terms, stride } of list) {
          if (kind === 'add') {
            for (let left = count; left > 0; left--) {
              const ordinal = free.pop() ?? termsOf.size + marked.length;
              termsOf.set(ordinal, terms);
              for (const term of terms) postings.append(term, postingOf(ordinal), 10);
            }
          } else if (kind === 'sweep') {
            const freed = sweep(postings);
            deepStrictEqual(
              freed,
              marked.splice(0).sort((a, b) => b - a),
            );
            free.push(...freed);
          } else if (kind === 'image') [slices, postings] = copyOf(slices, postings, holdersMin);
          else {
            const gone = [...termsOf.keys()].filter((_, at) => at % stride === 0).slice(0, count);
            for (const ordinal of gone) remove(postings, ordinal, kind === 'remove' ? termsOf.get(ordinal) : []);
            for (const term of kind === 'remove' ? [] : [0, 1, 2, 3])
              if (postings.count(term) > 0) postings.removeAll(term, gone);
            for (const ordinal of gone) termsOf.delete(ordinal);
            marked.push(...gone);
          }
          for (const term of [0, 1, 2, 3]) {
            const held = [...termsOf.keys()].filter((ordinal) => termsOf.get(ordinal)!.includes(term));
            strictEqual(postings.count(term), held.length);
            deepStrictEqual(postings.of(term).toSorted(), Uint32Array.from(held.map(postingOf)).sort());
            if (marked.length === 0 || held.length === 0) strictEqual(postings.length(term), held.length);
          }
        }
      }),
      { numRuns: cases(runs) },
    );
  },
);

test('no memory gives a common term more weight than the bound of its range', async () => {
  const count = fc.oneof(fc.integer({ min: 1, max: 5 }), fc.integer({ min: 1, max: termCountMax }));
  const words = fc.oneof(fc.nat(20), fc.nat(9_000));
  const step = fc.record({ ordinal: fc.nat(40), count, words, removes: fc.boolean() });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 150, size: 'max' }), fc.integer({ min: 1, max: 300 }), (steps, mean) => {
      const lengths = new Map<number, number>();
      const postings = new Postings(new Slices(), (ordinal) => lengths.get(ordinal)!, 1);
      const weight = (times: number, length: number): number =>
        times / (times + lengthFactor(defaultRecallTuning, length, mean));
      for (const { ordinal, count, words, removes } of steps) {
        if (!lengths.has(ordinal)) {
          lengths.set(ordinal, words);
          postings.append(0, packPosting(ordinal, count), words);
        } else if (removes) {
          remove(postings, ordinal);
          sweep(postings);
          lengths.delete(ordinal);
        }
        const column = postings.column(0);
        const above = [...postings.of(0)].filter((posting) => {
          const range = Math.floor(ordinalIn(posting) / rangeSize);
          const bound = column === undefined ? 1 : weight(column.most[range]!, column.words[range]!);
          return weight(countIn(posting), lengths.get(ordinalIn(posting))!) > bound;
        });
        deepStrictEqual(above, []);
      }
    }),
    { numRuns: cases(200) },
  );
});

test('long lists keep every posting while they grow beyond the largest slice and shrink to zero @slow', () => {
  const slices = new Slices();
  const postings = listsOnly(slices);
  const many = 30_000;
  for (let ordinal = 0; ordinal < many; ordinal++) postings.append(0, packPosting(ordinal, 1), 10);
  expect(termOf(postings, 0)).toEqual(Array.from({ length: many }, (_, ordinal) => packPosting(ordinal, 1)));
  const { bytes } = slices;
  for (let ordinal = 0; ordinal < many; ordinal++) if (ordinal % 1_000 !== 7) remove(postings, ordinal);
  expect(termOf(postings, 0)).toEqual(Array.from({ length: 30 }, (_, i) => packPosting(i * 1_000 + 7, 1)));
  for (let i = 0; i < 30; i++) remove(postings, i * 1_000 + 7);
  expect(termOf(postings, 0)).toEqual([]);
  sweep(postings);
  for (let ordinal = 0; ordinal < many; ordinal++) postings.append(1, packPosting(ordinal, 1), 10);
  expect(slices.bytes).toBe(bytes);
});

test('a term has a column while it is common', () => {
  const postings = new Postings(new Slices(), tenWords, columnHoldersMin);
  const add = (term: number, from: number, to: number): void => {
    for (let ordinal = from; ordinal < to; ordinal++) postings.append(term, packPosting(ordinal, 1), 10);
  };
  add(0, 0, 900);
  expect(postings.column(0)).toBeUndefined();
  add(0, 900, 2_100);
  expect(postings.column(0)).toBeDefined();
  // Many memories without the term, then one with it.
  add(0, 100_000, 100_001);
  expect(postings.column(0)).toBeUndefined();
  expect(postings.of(0)).toHaveLength(2_101);
});

test('a count stops at the maximum that a posting can store', () => {
  expect(packPosting(5, 9_999)).toBe(packPosting(5, termCountMax));
  expect(packPosting(2 ** 24 - 1, 255)).toBe(2 ** 32 - 1);
});

test('a search for memories that a term does not have changes nothing', () => {
  for (const holdersMin of [1, Infinity]) {
    const postings = new Postings(new Slices(), tenWords, holdersMin);
    for (const ordinal of [1, 2, 3]) postings.append(0, packPosting(ordinal, 1), 10);
    for (const ordinal of [2, 400]) postings.marks.add(ordinal);
    postings.removeAll(0, [2, 400]);
    expect([postings.count(0), ...termOf(postings, 0)]).toEqual([2, packPosting(1, 1), packPosting(3, 1)]);
  }
});

test('long lists keep every posting while ranges of ordinals are filled and emptied in any order @slow', async () => {
  const range = fc.record({
    from: fc.nat(20_000),
    length: fc.constantFrom(100, 3_000, 12_000),
    step: fc.constantFrom(1, -1, 7),
    removes: fc.boolean(),
  });
  const ranges = fc.array(range, { minLength: 8, maxLength: 12 });
  await fc.assert(
    fc.property(ranges, fc.constantFrom(0, 2 ** 23 - 10_000), (changes, first) => {
      const postings = listsOnly();
      const held = new Set<number>();
      for (const { from, length, step, removes } of changes) {
        for (let at = 0; at < length; at++) {
          const ordinal = first + ((20_000 + from + at * step) % 20_000);
          const posting = packPosting(ordinal, 1 + (ordinal % 3));
          if (removes && held.delete(posting)) remove(postings, ordinal);
          else if (!removes && !held.has(posting) && held.add(posting)) postings.append(0, posting, 10);
        }
        sweep(postings);
        deepStrictEqual(postings.of(0).toSorted(), Uint32Array.from(held).sort());
      }
    }),
    { numRuns: cases(30) },
  );
});

test('a long list keeps its postings while its blocks are made, split, joined and given up', () => {
  const postings = listsOnly();
  const held = new Uint32Array(12_000);
  for (const [adds, from, to, step] of [
    [true, 0, 12_000, 2],
    [true, 4_001, 4_601, 2],
    [true, 1, 601, 2],
    [false, 11_400, 12_000, 1],
    [false, 0, 4_400, 1],
    [false, 9_000, 10_400, 2],
    [true, 0, 100, 1],
  ] as const) {
    for (let ordinal = from; ordinal < to; ordinal += step) {
      const posting = packPosting(ordinal, 1 + (ordinal % 3));
      if (adds) postings.append(0, posting, 10);
      else if (held[ordinal] !== 0) remove(postings, ordinal);
      held[ordinal] = adds ? posting : 0;
    }
    deepStrictEqual(postings.of(0).toSorted(), held.filter(Boolean));
    sweep(postings);
    deepStrictEqual(postings.of(0).toSorted(), held.filter(Boolean));
  }
});

test('a long list loses many memories at once, and then takes them again', async () => {
  const size = 12_000;
  const range = fc.record({ from: fc.nat(size), length: fc.nat(size / 2), spares: fc.constantFrom(1, 2, 5, size) });
  await fc.assert(
    fc.property(fc.array(range, { minLength: 1, maxLength: 3 }), (ranges) => {
      const postings = listsOnly();
      const all = new Uint32Array(size).map((_, ordinal) => packPosting(ordinal, 1 + (ordinal % 3)));
      for (const posting of all) postings.append(0, posting, 10);
      const isGone = new Uint8Array(size);
      for (const { from, length, spares } of ranges)
        for (let at = from; at < from + length; at++) if (at % spares !== 0) isGone[at % size] = 1;
      const gone = [...isGone.keys()].filter((ordinal) => isGone[ordinal] === 1);

      for (const ordinal of gone) postings.marks.add(ordinal);
      postings.removeAll(0, gone);
      sweep(postings);

      deepStrictEqual(
        postings.of(0).toSorted(),
        all.filter((_, ordinal) => isGone[ordinal] === 0),
      );
      for (const ordinal of gone) postings.append(0, all[ordinal]!, 10);
      deepStrictEqual(postings.of(0).toSorted(), all);
    }),
    { numRuns: cases(20) },
  );
});

test.each([
  { from: 0, to: 0, fills: [1_920, 1_920, 1_920, 1_920] },
  { from: 0, to: 1_920, fills: [1_920, 1_920, 1_920] },
  { from: 5_760, to: 7_680, fills: [1_920, 1_920, 1_920] },
  { from: 2_432, to: 5_248, fills: [1_920, 1_024, 1_920] },
  { from: 2_433, to: 5_248, fills: [1_920, 513, 512, 1_920] },
])('the removal of the ordinals from $from to $to leaves no empty block, and no two that fill only half', (range) => {
  const lists = new BlockLists(new Slices());
  const full = lists.create(new Uint32Array(7_680).map((_, ordinal) => packPosting(ordinal, 1)));
  const list = lists.removeAll(full, new Uint8Array(7_680).fill(1, range.from, range.to));
  const fills: number[] = [];
  lists.eachRun(list, (_, start, end) => fills.unshift(end - start));
  expect(fills).toEqual(range.fills);
});

test('a full block is split, and a freed list leaves its room to the next', () => {
  const slices = new Slices();
  const lists = new BlockLists(slices);
  const even = new Uint32Array(3_850).map((_, at) => packPosting(2 * at, 1));
  let list = lists.create(even.toReversed());
  const fillsAfter = (from: number, count: number): number[] => {
    for (let ordinal = from; ordinal < from + 2 * count; ordinal += 2) list = lists.add(list, packPosting(ordinal, 1));
    const fills: number[] = [];
    lists.eachRun(list, (_, start, end) => fills.unshift(end - start));
    return fills;
  };
  expect(fillsAfter(3_841, 127)).toEqual([1_920, 2_047, 10]);
  expect(fillsAfter(4_095, 1)).toEqual([1_920, 1_024, 1_024, 10]);
  expect(fillsAfter(8_000, 2_038)).toEqual([1_920, 1_024, 1_024, 1_920, 128]);
  const { bytes } = slices;
  for (let round = 0; round < 20; round++) {
    lists.free(list);
    list = lists.create(even);
  }
  expect(slices.bytes).toBe(bytes);
});

test('the holders of several terms come from columns and from lists', () => {
  const postings = new Postings(new Slices(), tenWords, 2);
  for (const [term, ordinal] of [
    [0, 0],
    [0, 1],
    [0, 2],
    [1, 40],
  ] as const)
    postings.append(term, packPosting(ordinal, 1), 10);
  expect([0, 1].map((term) => postings.column(term) !== undefined)).toEqual([true, false]);
  expect([0, 2, 3, 8, 40].filter(holdsAny({ postings, ordinalsEnd: 41 }, [0, 1]))).toEqual([0, 2, 40]);
});
