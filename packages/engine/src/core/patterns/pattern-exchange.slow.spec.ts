import type { SpaceId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { pattern } from '../../../test/pattern-fixtures.js';
import { PatternWorld, roundMs } from '../../../test/pattern-world.js';

const ids = (count: number): string[] => Array.from({ length: count }, (_, at) => `memory-${at}`);

function filled(spaces: number, sources: number): PatternWorld {
  const trial = new PatternWorld(1, 2);
  for (let at = 0; at < spaces; at += 1) trial.nodes[0]!.consolidate(`space-${at}`, [pattern('tea', ids(sources))]);
  expect(trial.untilEqual()).toBeLessThan(Infinity);
  return trial;
}

test('bytes grow with the difference, not with the state', () => {
  const bytesFor = (trial: PatternWorld, changed: number): number => {
    trial.run(roundMs);
    trial.bytes = 0;
    for (let at = 0; at < changed; at += 1) trial.nodes[1]!.consolidate(`space-${at}`, [pattern('coffee', ids(100))]);
    trial.untilEqual();
    return trial.bytes;
  };
  const [small, large] = [filled(10, 100), filled(1_000, 100)];
  const one = bytesFor(large, 1);
  expect(one).toBeLessThan(2 * bytesFor(small, 1));
  expect(bytesFor(large, 10)).toBeGreaterThan(5 * one);
});

test('a node without records gets them all, a bounded part for each message', () => {
  const trial = filled(100, 2_000);
  expect(trial.nodes[1]!.records.size).toBe(100);
  expect(trial.burstBytes).toBeLessThan(320 * 1024);
});

test('what one node has forgotten leaves 100 others within a second', () => {
  const trial = new PatternWorld(1, 100);
  trial.nodes[0]!.consolidate('notes', [pattern('secret', ['a', 'b'])]);
  trial.untilEqual();
  trial.nodes[5]!.forget('notes', 'a');
  expect(trial.untilEqual()).toBeLessThanOrEqual(1_000);
  expect(JSON.stringify(trial.nodes.map(({ records }) => records.get('notes' as SpaceId)))).not.toContain('secret');
});

test('nodes without records send nothing', () => {
  const trial = new PatternWorld(1, 2);
  trial.run(30_000);
  expect(trial.bytes).toBe(0);
});

test('bytes that are no message are reported, and change nothing', () => {
  const trial = filled(1, 3);
  trial.nodes[0]!.dispatch({ kind: 'received', from: 'n2', bytes: Uint8Array.of(1, 2, 3) });
  expect([trial.reports.length, trial.areEqual]).toEqual([1, true]);
});
