import { Random } from '@engram/kernel';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { cases } from '../../../../../tools/testing/test-tier.js';
import { indexOf, memoryWith } from '../../../test/memory-fixtures.js';
import { UnreadTexts } from '../backlog/unread-texts.js';
import { fieldsFilter, filterOf, passes } from '../filters.js';
import { fieldsOf } from '../metadata.js';
import { LazyIndex } from '../small-spaces/lazy-index.js';
import { MemoryTable } from '../table/memory-table.js';
import { magnitudeOf } from './magnitude.js';
import { searchesFor } from './packs.js';

const times = (count: number, make: (at: number) => unknown) => Array.from({ length: count }, (_, at) => make(at));
const keysOf = (count: number, make: (at: number) => unknown) =>
  Object.fromEntries(times(count, (at) => [`key${at}`, make(at)]));
const isScalar = (value: unknown) => typeof (value ?? {}) !== 'object';
const hex = (random: Random) => random.below(2 ** 32).toString(16);

/** Together they reach each kind of pack and each width of a size. */
const kinds: Record<string, (random: Random) => unknown> = {
  small: (random) => random.below(200) - 100,
  integers: (random) => random.below(2 ** 32),
  large: (random) => random.below(2 ** 24) * 2 ** 23 + random.below(9),
  cents: (random) => (random.below(1e6) - 5e5) / 100,
  fractions: (random) => Math.sin(random.below(1e9)),
  written: (random) => random.pick(['', '0', '-']) + random.below(300) + random.pick(['', '.50', 'e+1']),
  longIds: (random) => `1290384756${1e8 + random.below(1e8)}`,
  dates: (random) => new Date(random.below(900) * 864e5).toISOString().slice(0, random.pick([10, 24])),
  uuids: (random) => times(4, () => hex(random)).join('-'),
  addresses: (random) => `user${random.below(3_000)}@example.com`,
  edges: (random) =>
    random.pick([0, -0, '-0', '', true, 'true', null, [1], 2 ** 53, 1e21, '1e+21', '1e+999', 5e-324, '😀', '=#n']),
};

/** The meaning of a condition, with nothing of the index. */
function isMet(own: unknown, { in: oneOf, nin, ...range }): boolean {
  const texts = [own].flat().flatMap((each) => (typeof each === 'object' || each === undefined ? [] : String(each)));
  if (oneOf ?? nin) return (oneOf ?? nin).some((value) => texts.includes(String(value))) === (oneOf !== undefined);
  const compare = { gt: (a, b) => a > b, gte: (a, b) => a >= b, lt: (a, b) => a < b, lte: (a, b) => a <= b };
  const bounds = Object.entries(range).map(([name, bound]) => ({ name, ...magnitudeOf(String(bound)) }));
  return texts
    .map(magnitudeOf)
    .filter((own) => Number.isFinite(own?.size))
    .some((own) => bounds.every(({ name, scale, size }) => own.scale === scale && compare[name](own.size, size)));
}

function spaceOf(random: Random, size: number) {
  const chosen = times(1 + random.below(3), () => random.pick(Object.values(kinds)));
  const scalar = () => random.pick(chosen)(random);
  const length = () => (random.chance(0.02) ? 2_100 : random.pick([2, 64, 65, 100]));
  const value = () => (random.chance(0.3) ? scalar() : times(length(), scalar));
  // The names of the other keys precede `z`, and follow the empty one.
  const others = () => keysOf(random.pick([0, 0, 62, 63, 70]), scalar);
  const memories = times(size, (at) =>
    memoryWith(`m${at}`, 'tea', { metadata: { z: value(), ...others(), ...(at % 4 === 0 && { '': value() }) } }),
  );
  const filter = () => {
    const key = random.pick(['z', 'z', '', 'key9']);
    const known = () => (random.chance(0.3) ? scalar() : random.pick([random.pick(memories).metadata[key]].flat()));
    const values = times(random.pick([1, 1, 3, 99]), known)
      .filter(isScalar)
      .map(String);
    const [first = 0] = values;
    const bound = Math.abs(magnitudeOf(String(first))?.size) < 2 ** 53 ? first : 0;
    const ranges = [{ gt: bound }, { lt: bound }, { gte: bound, lte: bound }];
    const condition = random.pick([{ in: [first, ...values] }, { nin: [first, ...values] }, random.pick(ranges)]);
    if (random.chance(0.15)) {
      const isOwn = (own: unknown) => !Array.isArray(own) && isMet(own, { in: [first] });
      return { filter: { metadata: { [key]: first } }, admits: ({ metadata }) => isOwn(metadata[key]) };
    }
    return { filter: { match: { [key]: condition } }, admits: ({ metadata }) => isMet(metadata[key], condition) };
  };
  return { memories, filter };
}

const idsOf = (found: readonly { id: string }[]) => found.map(({ id }) => id).toSorted();

test('a filter admits what a scan finds: in a table, its image, a small space, a backlog and a record @slow', async () => {
  await fc.assert(
    fc.property(fc.noBias(fc.nat()), fc.constantFrom(6, 120), (seed, size) => {
      const random = new Random(BigInt(seed));
      const { memories, filter } = spaceOf(random, size);
      const [early, late] = [memories.slice(0, (2 * size) / 3), memories.slice((2 * size) / 3)];
      const removed = early.filter(() => random.chance(0.3));
      const left = memories.filter((memory) => !removed.includes(memory));
      const [table, lazy] = [new MemoryTable(), new LazyIndex(new UnreadTexts())];
      for (const index of [table, lazy]) {
        for (const memory of early) index.add(memory);
        // A record has its keys in any order.
        for (const { metadata, ...memory } of removed)
          index.remove(memory.id, { ...memory, metadata: Object.fromEntries(Object.entries(metadata).reverse()) });
        for (const memory of late) index.add(memory);
      }
      const copy = MemoryTable.fromImage(table.image());
      const fields = new Map(left.map((memory) => [memory, fieldsOf(memory.metadata)]));
      for (const { filter: cue, admits } of times(12, filter)) {
        const inCopy = filterOf(copy, cue);
        const inBacklog = fieldsFilter(cue);
        const found = [
          left.filter(({ id }) => inCopy(copy.ordinalOf(id))),
          left.filter((memory) => inBacklog(fields.get(memory))),
          left.filter((memory) => passes(cue, memory)),
          lazy.recall({ text: 'tea', ...cue }, { limit: size }).hits,
        ];
        expect(found.map(idsOf), JSON.stringify(cue)).toEqual(Array(4).fill(idsOf(left.filter(admits))));
      }
      copy.removeAll(left.slice(1).map(({ id }) => id));
      for (const { id } of left.slice(0, 1)) copy.remove(id, left[0]);
      expect([copy.vocabulary.size, copy.textIndex.signatures.candidates([1], size)]).toEqual([0, []]);
    }),
    { numRuns: cases(60) },
  );
});

test.each(Object.keys(kinds))('each of the %s in a long array and under a further key is found', (name) => {
  const random = new Random(1n);
  const values = times(70, () => kinds[name](random)).filter(isScalar);
  const members = [...values, ...Array(65).fill(null)];
  const further = { ...keysOf(64, () => null), ...Object.fromEntries(values.map((each, at) => [`z${at}`, each])) };
  const index = indexOf([memoryWith('m0', 'tea', { metadata: { ...further, a: members } })]);
  const finds = (cue) => index.recall(cue, { limit: 1 }).hits.length > 0;
  for (const [at, value] of values.entries()) {
    const isFound = [{ match: { a: { eq: String(value) } } }, { metadata: { [`z${at}`]: value } }].map(finds);
    const isMisread = [{ metadata: { a: value } }, { match: { a: { eq: `${value}x` } } }].map(finds);
    expect([isFound, isMisread].flat(), String(value)).toEqual([true, true, false, false]);
  }
});

test.each([
  ['small', 3],
  ['integers', 5],
  ['cents', 5],
  ['fractions', 9],
  ['longIds', 9],
  ['uuids', 9],
  ['addresses', 9],
])('in a long array, each of the %s takes less than %d bytes, and under a further key 8 more', (name, bytesMax) => {
  const random = new Random(1n);
  const bytesOf = (metadata) => 2 * fieldsOf(metadata).join('').length;
  const value = () => kinds[name](random);
  expect(fieldsOf({ a: times(500, value) }).length).toBeLessThan(5);
  expect(bytesOf({ a: times(500, value) }) / 500).toBeLessThan(bytesMax);
  // A long id keeps a size for ranges beside its fingerprint.
  const further = bytesOf(keysOf(564, value)) - bytesOf(keysOf(64, value));
  expect(further / 500).toBeLessThan(name === 'longIds' ? 25 : bytesMax + 8);
});

test('a filter reads few of the packs that lack its value, and a table takes under 20 bytes for a member', () => {
  const random = new Random(1n);
  const table = new MemoryTable();
  const arrays = times(400, () => times(80, () => kinds.uuids(random)));
  for (const [at, a] of arrays.entries()) table.add(memoryWith(`m${at}`, 'tea', { metadata: { a } }));
  table.readTexts();
  const texts = [arrays[300][7]];
  const hashes = searchesFor({ kind: 'any', key: 'a', texts, seesMembers: true }).flatMap((search) => search.hashes);
  // The first 64 have no signature.
  expect(table.textIndex.signatures.candidates(hashes, 400).length).toBeLessThan(64 + 10);
  expect([...filterOf(table, { match: { a: { in: texts } } }).members.ordinals]).toEqual([300]);
  expect(table.bytes / (400 * 80)).toBeLessThan(20);
});

test.each(['uuids', 'integers'])('`in` and `nin` find the packs that have one or several of 100 %s', (name) => {
  const random = new Random(2n);
  const table = new MemoryTable();
  const arrays = times(600, () => times(65, () => kinds[name](random)));
  // In the last memory, `z` is a further key. The hashes for such packs follow those for arrays.
  const further = { ...keysOf(64, () => null), z: arrays[0][0] };
  for (const [at, z] of arrays.entries()) table.add(memoryWith(`m${at}`, 'tea', { metadata: { z } }));
  table.add(memoryWith('m600', 'tea', { metadata: further }));
  table.readTexts();
  const holders = times(50, (at) => 12 * at);
  const values = holders.flatMap((at) => [arrays[at][0], at % 24 === 0 ? arrays[at][9] : kinds[name](random)]);
  const passing = (z) => times(601, (at) => at).filter(filterOf(table, { match: { z } }));
  expect(passing({ in: values })).toEqual([...holders, 600]);
  expect(passing({ nin: values })).toEqual(times(600, (at) => at).filter((at) => !holders.includes(at)));
});

test('a member that an array repeats takes no more room', () => {
  const members = ['ada', 7, '7', 'bob', 0.5, '2026-05-01', true, 'true'];
  const repeated = (count) => fieldsOf({ a: times(count, (at) => members[at % members.length]) });
  expect(repeated(3_000)).toEqual(repeated(65));
});
