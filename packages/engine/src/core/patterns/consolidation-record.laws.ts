import { histories, mergeLaws } from '@engram/conflict/testing';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { pattern } from '../../../test/pattern-fixtures.js';
import { ConsolidationRecord } from './consolidation-record.js';
import { readRecord } from './read-record.js';

const topic = fc.constantFrom('a', 'b', 'c');
const consolidation = fc
  .record({ atMs: fc.nat(3), topics: fc.uniqueArray(topic), confidence: fc.constantFrom(0.5, 0.8) })
  .map(({ atMs, topics, confidence }) => ({
    atMs,
    digest: 1,
    isWhole: true,
    isScrubbed: false,
    patterns: topics.sort().map((label) => pattern(label, [label], confidence)),
  }));
type Operation = (record: ConsolidationRecord, node: string) => ConsolidationRecord;
const operations = fc.oneof(
  consolidation.map(
    (found): Operation =>
      (record, node) =>
        record.write(node, found),
  ),
  topic.map(
    (id): Operation =>
      (record) =>
        record.scrubbed((source) => source === id),
  ),
  fc.nat(3).map(
    (atMs): Operation =>
      (record) =>
        record.asked(atMs),
  ),
);
const merge = (a: ConsolidationRecord, b: ConsolidationRecord): ConsolidationRecord => a.merge(b);
const textOf = (record: ConsolidationRecord): string => JSON.stringify(readRecord(JSON.parse(JSON.stringify(record))));
const equals = (a: ConsolidationRecord, b: ConsolidationRecord): boolean => textOf(a) === textOf(b);

test('records with a common past obey the laws of a merge @slow', () => {
  const apply = (record: ConsolidationRecord, operation: Operation, node: string) => operation(record, node);
  const states = histories({ empty: ConsolidationRecord.empty, apply, merge, operations });
  expect(() => mergeLaws(merge, states, { equals, runs: 300 })).not.toThrow();
});

test('so do records of nodes that have lost their state and count again, in any generation @slow', () => {
  const steps = fc.array(fc.tuple(operations, fc.constantFrom('n1', 'n2')), { maxLength: 4 });
  const states = fc
    .tuple(fc.nat(1), steps)
    .map(([generation, taken]) =>
      taken.reduce(
        (record, [operation, node]) => operation(record, node),
        new ConsolidationRecord({ ...ConsolidationRecord.empty, generation }),
      ),
    );
  expect(() => mergeLaws(merge, states, { equals, runs: 300 })).not.toThrow();
});
