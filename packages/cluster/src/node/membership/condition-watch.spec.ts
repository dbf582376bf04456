import { ManualClock } from '@engram/kernel';
import { expect, test } from 'vitest';
import { memberMetadata } from './member-metadata.js';
import { ConditionWatch } from './condition-watch.js';

function watched(detoured: string[] = []) {
  const clock = new ManualClock();
  const probes = { acked: 0, 'acked-by-stream': 0 };
  const seen = { warnings: 0, changes: 0 };
  const watch = new ConditionWatch({
    clock,
    log: { info: () => undefined, warn: () => (seen.warnings += 1) },
    disk: () => undefined,
    detoured: () => detoured,
    probes: () => probes,
    onChanged: () => (seen.changes += 1),
  });
  const answer = (how: keyof typeof probes, times: number): void => {
    for (let at = 0; at < times; at++) {
      probes[how] += 1;
      clock.advance(1_000);
    }
  };
  return { clock, watch, seen, answer };
}

test('probes that are answered only over TCP give one warning, until UDP works again', () => {
  const { watch, seen, answer } = watched();
  for (let round = 0; round < 5; round++) {
    answer('acked-by-stream', 5);
    answer('acked', 1);
  }
  expect(seen).toEqual({ warnings: 0, changes: 0 });
  answer('acked-by-stream', 30);
  expect([watch.condition, seen]).toEqual([
    { warnings: [expect.stringContaining('UDP')] },
    { warnings: 1, changes: 1 },
  ]);
  answer('acked', 1);
  expect(watch.condition).toEqual({});
});

test('a refused cluster key is announced once, however many try, and forgotten a minute after the last', () => {
  const { clock, watch, seen } = watched();
  for (let host = 1; host <= 100; host++) {
    watch.rejected({ reason: host === 1 ? 'replayed' : 'unknown-key', from: `10.0.0.${host}:7946` });
    clock.advance(1_000);
  }
  expect(watch.condition).toEqual({ warnings: [expect.stringContaining('10.0.0.2 that has another cluster key')] });
  clock.advance(61_000);
  expect([watch.condition, seen.changes]).toEqual([{}, 2]);
});

test('other nodes accept the announcement of any number of broken links', () => {
  const { clock, watch } = watched(Array.from({ length: 100 }, (_, at) => `node-${at}`));
  clock.advance(1_000);
  const metadata = { grpc: 'a:1', version: '2', ...watch.condition };
  expect(metadata.problems).toHaveLength(1);
  expect(memberMetadata.decode(memberMetadata.encode(metadata))).toEqual(metadata);
});
