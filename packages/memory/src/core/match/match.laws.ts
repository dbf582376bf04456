import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { cases } from '../../../../../tools/testing/test-tier.js';
import { indexOf, memoryWith } from '../../../test/memory-fixtures.js';
import { checkCue } from '../cue.js';
import { passes } from '../filters.js';
import { LazyIndex } from '../small-spaces/lazy-index.js';
import { UnreadTexts } from '../backlog/unread-texts.js';
import type { Condition, Match } from './match.js';

const numbers = new Map<unknown, number>([
  [3, 3],
  ['3', 3],
  [10, 10],
  ['4.50', 4.5],
  [-1, -1],
  [1e-7, 1e-7],
  [4.5, 4.5],
  ['4.5', 4.5],
  [-0.25, -0.25],
]);
const times = new Map<unknown, number>([
  ['2026-05-01', 0],
  ['2026-05-01T01:00:00+02:00', -1],
  ['2026-05-01T00:00:00Z', 0],
  ['2026-05-01 03:00:00', 3],
  ['2026-05-01T09:00:00Z', 9],
]);
const scalar = fc.constantFrom(...numbers.keys(), ...times.keys(), 'ada', '', true, ':3', '[3', '?', '!');
const some = fc.array(scalar, { minLength: 1, maxLength: 3 });
const filler = (count: number) => Array.from({ length: count }, (_, at) => `member${at}`);
const longArray = fc.tuple(fc.constantFrom(64, 600), some).map(([count, members]) => [...filler(count), ...members]);
const value = fc.oneof(scalar, fc.array(scalar, { maxLength: 3 }), longArray, fc.constantFrom(null, { a: 3 }, [[3]]));
const byKey = <T>(each: fc.Arbitrary<T>) => fc.dictionary(fc.constantFrom('a', 'ab', ''), each, { maxKeys: 2 });
const condition = fc
  .constantFrom(numbers, times)
  .map((scale) => fc.constantFrom(...scale.keys()))
  .chain((bound) =>
    fc.tuple(
      fc.record({ eq: scalar, ne: scalar, in: some, nin: some, gt: bound, gte: bound, lt: bound, lte: bound }),
      fc.subarray(['eq', 'ne', 'in', 'nin', 'gt', 'gte', 'lt', 'lte'], { minLength: 1, maxLength: 2 }),
    ),
  )
  .map(([all, names]) => Object.fromEntries(names.map((name) => [name, all[name]])));

function isMet(own: unknown, { eq, ne, in: oneOf, nin = [], ...range }: Condition): boolean {
  const values = [own].flat().filter((each) => each !== undefined && typeof each !== 'object');
  const has = (wanted: unknown) => values.map(String).includes(String(wanted));
  const [bound] = Object.values(range);
  const scale = numbers.has(bound) ? numbers : times;
  const {
    gt = -99,
    gte = -99,
    lt = 99,
    lte = 99,
  } = Object.fromEntries(Object.entries(range).map(([name, each]) => [name, scale.get(each)]));
  const isInRange = values.map((each) => scale.get(each)).some((at) => at > gt && at >= gte && at < lt && at <= lte);
  return (
    (eq === undefined || has(eq)) &&
    (oneOf?.some(has) ?? true) &&
    ![ne, ...nin].some(has) &&
    (bound === undefined || isInRange)
  );
}

const idsOf = (found: readonly { id: string }[]) => found.map(({ id }) => id).toSorted();

test('a match means the same in a table, in a packed space and for one memory, also after removals @slow', async () => {
  const metadata = fc.array(byKey(value), { maxLength: 24, size: 'max' });
  await fc.assert(
    fc.property(metadata, byKey(condition), fc.nat(8), (given, match, removed) => {
      const all = given.map((each, at) => memoryWith(`m${at}`, 'tea', { metadata: each }));
      const left = all.slice(removed);
      const expected = idsOf(
        left.filter((memory) => Object.entries(match).every(([key, each]) => isMet(memory.metadata[key], each))),
      );
      for (const index of [indexOf([]), new LazyIndex(new UnreadTexts())]) {
        // The later ones reuse the numbers of terms.
        for (const memory of all.slice(0, 12)) index.add(memory);
        for (const memory of all.slice(0, removed)) index.remove(memory.id, memory);
        for (const memory of all.slice(12)) index.add(memory);
        for (const cue of [{ text: 'tea' }, { afterMs: -1 }])
          expect(idsOf(index.recall({ ...cue, match }, { limit: 100 }).hits)).toEqual(expected);
      }
      expect(idsOf(left.filter((memory) => passes({ match }, memory)))).toEqual(expected);
    }),
    { numRuns: cases(1_000) },
  );
});

test('each member of a vector is found, and all of them take two terms', () => {
  const vector = Array.from({ length: 300 }, (_, at) => Math.sin(at + 1));
  const memories = [vector, vector.map((size) => size + 5)].map((a, at) =>
    memoryWith(`m${at}`, 'tea', { metadata: { a } }),
  );
  const index = indexOf(memories);
  const found = (a: Condition) => idsOf(index.recall({ match: { a } }, { limit: 9 }).hits).join();
  for (const size of vector) {
    const next = size + 1e-12;
    expect([{ eq: size }, { ne: size }, { gte: size, lt: next }, { gt: size, lt: next }].map(found)).toEqual([
      'm0',
      'm1',
      'm0',
      '',
    ]);
  }
  expect(index.terms).toBe(['tea', 'the mark of the key', ...memories].length);
  for (const memory of memories) index.remove(memory.id, memory);
  expect(index.terms).toBe(0);
});

test('a range sees a value that is longer with its key than a filter may be', () => {
  const key = 'q'.repeat(240);
  const memory = memoryWith('m0', 'tea', { metadata: { [key]: '2026-05-01T09:00:00.000Z' } });
  const match = { [key]: { gte: '2026-05-01' } };
  expect([passes({ match }, memory), idsOf(indexOf([memory]).recall({ match }, { limit: 1 }).hits)]).toEqual([
    true,
    ['m0'],
  ]);
});

test.each<[unknown, string]>([
  [[{ score: { gte: 3 } }], 'must be an object'],
  [new Map([['score', { gte: 3 }]]), 'must be an object'],
  [Object.create({ score: { gte: 3 } }), 'must be an object'],
  [{ score: 3 }, '"score" has no operator'],
  [{ score: {} }, '"score" has no operator'],
  [{ score: { $gte: 3 } }, 'unknown operator "$gte"'],
  [{ plan: { tier: { eq: 'pro' } } }, 'unknown operator "tier"'],
  [{ 'plan.tier': { eq: 'pro' } }, 'nested keys are not supported'],
  [{ user: { ne: undefined } }, 'has the value undefined'],
  [{ user: { nin: [] } }, '1 to 100 values for nin'],
  [{ user: { in: 'ada' } }, '1 to 100 values for in'],
  [{ user: { nin: [null] } }, 'has the value null'],
  [{ user: { ne: 2 ** 60 } }, 'inexact number'],
  [{ score: { gte: Number.NaN } }, 'inexact number'],
  [{ id: { gte: '1290384756102938471' } }, 'cannot be compared with'],
  [{ name: { gte: 'm' } }, 'cannot be compared with "m"'],
  [{ due: { gte: 3, lt: '2026-05-01' } }, 'both a number and a time'],
])('the match %o is refused', (match, complaint) => {
  expect(() => checkCue({ text: 'tea', match: match as Match })).toThrow(complaint);
});

test('each operator compares numbers and times alike in a table and for one memory, behind any number of keys and members', () => {
  const values = [
    ...numbers.keys(),
    ...times.keys(),
    'ada',
    '',
    true,
    ':3',
    null,
    { a: 3 },
    [[3]],
    [],
    [-1, 10],
    ['ada', 3],
    ...[[3], [4.5], ['4.50'], [4.5, -0.25, 1e-7], [-0.25, '2026-05-01']].map((last) => [...filler(64), ...last]),
  ];
  const earlierKeys = Object.fromEntries(filler(64).map((name) => [`0${name}`, 3]));
  const all = values.map((a, at) => memoryWith(`m${at}`, 'tea', { metadata: { ...earlierKeys, a, ab: 3 } }));
  const index = indexOf(all);
  for (const bound of [3, 4.5, '4.5', '4.50', 1e-7, '2026-05-01'])
    for (const name of ['eq', 'ne', 'in', 'nin', 'gt', 'gte', 'lt', 'lte']) {
      const match = { a: { [name]: name.endsWith('in') ? [bound, true] : bound } };
      const expected = idsOf(all.filter(({ metadata }) => isMet(metadata.a, match.a)));
      expect(idsOf(index.recall({ match }, { limit: 100 }).hits)).toEqual(expected);
      expect(idsOf(all.filter((memory) => passes({ match }, memory)))).toEqual(expected);
    }
});
