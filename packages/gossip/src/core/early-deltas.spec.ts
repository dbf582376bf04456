import { instant, plusMs } from '@engram/kernel';
import { expect, test } from 'vitest';
import { EarlyDeltas, type EarlyDelta } from './early-deltas.js';

const at = (ms: number) => plusMs(instant(0), ms);
const delta = (json: string, from = 'b', key = 'x'): EarlyDelta => ({
  tree: 'records',
  key,
  json,
  from,
  route: { hops: 0, covered: new Set() },
});

test('deltas are merged as soon as they fit, and the wait begins anew when the oldest has gone', () => {
  const early = new EarlyDeltas();
  for (const json of ['3', '2', '5']) early.add(delta(json), at(0));
  const retry = (version: number, ms: number) => {
    early.retry(
      [delta('', 'b', 'other'), delta('')],
      at(ms),
      ({ json }) => Number(json) === version + 1 && ++version > 0,
    );
    return [version, early.nextWake()];
  };
  expect([retry(0, 10), retry(1, 20), retry(4, 30)]).toEqual([
    [0, at(250)],
    [3, at(270)],
    [5, undefined],
  ]);
});

test('when the wait is over, the senders are asked one after another', () => {
  const early = new EarlyDeltas();
  for (const one of [delta('1'), delta('2'), delta('3', 'c')]) early.add(one, at(0));
  early.add(delta('4', 'b', 'y'), at(100));
  expect(early.nextWake()).toBe(at(250));
  expect([249, 250, 350, 3_249, 3_250, 6_250].map((ms) => early.due(at(ms)).map(({ json }) => json))).toEqual([
    [],
    ['1'],
    ['4'],
    [],
    ['3'],
    [],
  ]);
  expect(early.nextWake()).toBeUndefined();
});

test.each([
  [1, 1_024],
  [2 ** 20, 9],
])('of deltas with %i characters, %i wait at a time', (length, most) => {
  const [early, one] = [new EarlyDeltas(), delta('x'.repeat(length))];
  let kept = 0;
  for (const round of [1, 2]) {
    for (let count = 0; count <= most; count++) early.add(one, at(0));
    early.retry([one], at(0), () => ++kept > 0);
    expect(kept).toBe(round * most);
  }
});
