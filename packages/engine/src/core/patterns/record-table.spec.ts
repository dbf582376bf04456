import type { SpaceId } from '@engram/kernel';
import type { Pattern } from '@engram/memory';
import { expect, test } from 'vitest';
import { pattern } from '../../../test/pattern-fixtures.js';
import { lapseMs, RecordTable, type RecordTableOptions } from './record-table.js';
import { ConsolidationRecord } from './consolidation-record.js';

const notes = 'notes' as SpaceId;
const table = (options: Partial<RecordTableOptions> = {}): RecordTable =>
  new RecordTable({ isForgotten: () => false, wallClockMs: () => 1_000, ...options });
const written = (records: RecordTable, node: string, patterns: readonly Pattern[], space = notes): RecordTable => (
  records.write(space, node, { atMs: 400, digest: 1, patterns }), records
);
const jsonOf = (records: RecordTable, space = notes) => JSON.parse(JSON.stringify(records.get(space)));
const heard = (records: RecordTable, from: RecordTable): RecordTable => (records.merge(notes, jsonOf(from)), records);
const seen = (records: RecordTable): string[] =>
  records
    .get(notes)!
    .patterns(1_000)
    .map(({ label, confidence }) => `${label} ${confidence}`);

test('concurrent consolidations merge, with lower confidence where they disagree, until a later one replaces both', () => {
  const left = written(table(), 'n1', [pattern('same', ['a']), pattern('differs', ['b'], 0.6), pattern('left', ['c'])]);
  const right = written(table(), 'n2', [pattern('same', ['a']), pattern('differs', ['b', 'd'])]);
  heard(heard(left, right), right);
  expect(seen(left)).toEqual(['differs 0.4', 'left 0.4', 'same 0.8']);
  expect(left.get(notes)!.patterns(1_000)[0]!.ageMs).toBe(600);
  expect(seen(heard(right, written(left, 'n1', [pattern('later', ['e'])])))).toEqual(['later 0.8']);
});

test('a node that has lost its state is outvoted only until it has heard its old record', () => {
  const other = written(written(table(), 'n1', []), 'n1', [pattern('old', ['a'])]);
  const restored = heard(written(table(), 'n1', [pattern('new', ['b'])]), other);
  expect(seen(restored)).toEqual(['old 0.8']);
  expect(seen(heard(other, written(restored, 'n1', [pattern('new', ['b'])])))).toEqual(['new 0.8']);
});

test('neither an old record nor a concurrent one brings a forgotten word back', () => {
  const away = written(table(), 'n1', [pattern('secret', ['a', 'b']), pattern('tea', ['b'])]);
  const replica = heard(table({ isForgotten: (_, id) => id === 'a' }), away);
  const bystander = heard(heard(table(), replica), away);
  heard(replica, written(table(), 'n2', [pattern('secret', ['a'])]));
  for (const records of [replica, bystander, heard(away, bystander)]) {
    expect(JSON.stringify(records.get(notes))).not.toContain('secret');
    expect(seen(records)).toEqual([expect.stringMatching(/^tea/)]);
  }
});

test('a record keeps the largest patterns that fit, three concurrent consolidations, and a short vector', () => {
  const sources = Array.from({ length: 20_000 }, (_, at) => `id-${10_000 + at}`);
  const large = written(
    table(),
    'n1',
    ['a', 'b', 'c'].map((label) => pattern(label, sources)),
  );
  expect(large.get(notes)!.current).toMatchObject([{ isWhole: false, patterns: { length: 2 } }]);
  const [many, stale] = [table(), table()];
  for (let node = 0; node < 40; node += 1) heard(many, written(table(), `n${node}`, [pattern('old', ['a'])]));
  expect(many.get(notes)!.current).toHaveLength(3);
  heard(stale, many);
  written(many, 'n1', [pattern('new', ['a'])]);
  expect(jsonOf(many).known).toEqual({ n1: 1 });
  expect(seen(heard(stale, many))).toEqual(['new 0.8']);
});

test.each([{ spacesMax: 2 }, { bytesMax: 1_000 }])(
  'a table with %o takes no further spaces when it is full',
  (bounds) => {
    const records = table(bounds);
    for (let at = 0; at < 10; at += 1) written(records, 'n1', [pattern('tea', ['a'])], `own-${at}` as SpaceId);
    expect(records.size).toBe(2);
    const theirs = jsonOf(written(table(), 'n2', []));
    expect(() => {
      for (let at = 0; at < 10; at += 1) records.merge(`their-${at}`, theirs);
    }).toThrow('no room');
    expect(records.size).toBeLessThanOrEqual(5);
  },
);

test('a record lapses 30 days after the last question, and does not come back', () => {
  let nowMs = 0;
  const records = written(table({ wallClockMs: () => nowMs }), 'n1', []);
  nowMs = lapseMs;
  records.asked(notes);
  const json = jsonOf(records);
  nowMs = 2 * lapseMs;
  records.removeLapsed();
  expect(records.size).toBe(1);
  nowMs += 1;
  records.removeLapsed();
  records.merge(notes, json);
  expect(records.size).toBe(0);
});

test('a record with a wrong value anywhere is refused, and loses nothing', () => {
  const records = written(table(), 'n1', [pattern('tea', ['a'])]);
  const before = records.get(notes);
  const later = jsonOf(written(heard(table(), records), 'n2', [pattern('coffee', ['b'])]));
  const damage = (parent: Record<string, unknown>): void => {
    for (const [key, value] of Object.entries(parent)) {
      for (const wrong of [null, -9e15, typeof value === 'string' ? 1 : 'text']) {
        parent[key] = wrong;
        expect(() => records.merge(notes, later), `${key} = ${wrong}`).toThrow('invalid');
      }
      parent[key] = value;
      if (typeof value === 'object') damage(value as Record<string, unknown>);
    }
  };
  damage(later);
  expect(() => records.merge('No Space', later)).toThrow('invalid space');
  expect(records.get(notes)).toBe(before);
});

test('of two consolidations that a node has numbered alike, the same one wins on both sides', () => {
  const records = [
    [1, 9, true],
    [2, 1, true],
    [2, 2, false],
    [2, 2, true],
  ].map(([atMs, digest, isWhole]) =>
    ConsolidationRecord.empty.write('n1', { atMs, digest, isWhole, isScrubbed: false, patterns: [] } as never),
  );
  for (const [at, later] of records.entries())
    for (const earlier of records.slice(0, at))
      expect([earlier.merge(later).current, later.merge(earlier).current]).toEqual([later.current, later.current]);
});

test('a later generation replaces a record on both sides, and keeps the time of the last question', () => {
  const old = written(table(), 'n1', [pattern('tea', ['a'])]).get(notes)!;
  const next = new ConsolidationRecord({ ...ConsolidationRecord.empty, generation: 1 });
  for (const merged of [old.merge(next), next.merge(old)])
    expect(merged.toJSON()).toEqual({ generation: 1, askedAtMs: 1_000, known: {}, current: [] });
});

test('a replica that has not heard of a deletion writes no patterns over it', () => {
  const lagging = heard(table(), written(table({ generationOf: () => 1 }), 'n1', []));
  expect(seen(written(lagging, 'n2', [pattern('secret', ['a'])]))).toEqual([]);
});
