import { expect, test } from 'vitest';
import { KeyMix } from './key-mix.js';

function loaded(keys) {
  const mix = new KeyMix(keys);
  const writes = Array.from({ length: keys }, () => mix.insert());
  for (const write of writes) mix.settle(write, 'acknowledged');
  const accepts = (read, write) => mix.isRight(read, JSON.stringify({ content: mix.valueOf(write) }));
  return { mix, writes, accepts };
}

test('seven of ten requests are reads, and the hottest key gets about 4 % of them', () => {
  const { mix } = loaded(2_000);
  const requests = Array.from({ length: 20_000 }, () => mix.next());
  const shareOf = (kind) => requests.filter((request) => request.kind === kind).length / requests.length;
  expect(shareOf('read')).toBeCloseTo(0.7, 1.7);
  expect(shareOf('update')).toBeCloseTo(0.25, 1.7);
  const reads = new Map();
  for (const { key } of requests.filter(({ kind }) => kind === 'read')) reads.set(key, (reads.get(key) ?? 0) + 1);
  expect(Math.max(...reads.values()) / 14_000).toBeCloseTo(0.04, 2);
  expect(reads.size).toBeGreaterThan(1_900);
});

test('a read may return a write that was in flight, but none that was replaced before it began', () => {
  const { mix, writes, accepts } = loaded(2);
  const update = mix.update(0);
  const during = mix.read(0);
  mix.settle(update, 'acknowledged');
  const after = mix.read(0);
  expect([accepts(during, writes[0]), accepts(during, update)]).toEqual([true, true]);
  expect([accepts(after, writes[0]), accepts(after, update)]).toEqual([false, true]);
});

test('the value of another key, a cut value and one that was never written are wrong', () => {
  const { mix, writes, accepts } = loaded(2);
  expect(accepts(mix.read(0), writes[1])).toBe(false);
  expect(accepts(mix.read(0), { key: 0, write: 3 })).toBe(false);
  expect(mix.isRight(mix.read(0), mix.valueOf(writes[0]).slice(0, -1))).toBe(false);
});

test.each([
  ['overlaps', undefined, true],
  ['has an unknown outcome', 'unknown', true],
  ['was refused', 'refused', false],
  ['was acknowledged', 'acknowledged', false],
])('an earlier write that %s may win: %s, %s', (_what, outcome, mayWin) => {
  const { mix, accepts } = loaded(1);
  const earlier = mix.update(0);
  if (outcome !== undefined) mix.settle(earlier, outcome);
  mix.settle(mix.update(0), 'acknowledged');
  expect(accepts(mix.read(0), earlier)).toBe(mayWin);
});
