import { instant, plusMs } from '@engram/kernel';
import { expect, test } from 'vitest';
import { DeltaPeers } from './delta-peers.js';

const at = (ms: number) => plusMs(instant(0), ms);
const record = { tree: 'records', key: 'x' } as const;

test.each([
  [true, true, [true, true, false]],
  [true, false, [false, true, false]],
  [false, true, [false, false, false]],
])(
  'a busy record is withheld for a minute at most (takes deltas: %s, in step: %s)',
  (takesDeltas, isInStep, expected) => {
    const peers = new DeltaPeers();
    peers.learn('b', takesDeltas);
    peers.setInStep('b', isInStep);
    peers.learn('b', takesDeltas);
    const withheld = Array.from({ length: 31 }, (_, step) => {
      peers.sawDelta(record, at(2_000 * step));
      return peers.withholds('b', record, at(2_000 * step));
    });
    expect([withheld[0], withheld[29], withheld[30]]).toEqual(expected);
    expect([62_999, 63_000].map((ms) => peers.withholds('b', record, at(ms)))).toEqual([takesDeltas, false]);
  },
);

test('a peer that is gone is forgotten', () => {
  const peers = new DeltaPeers();
  for (const name of ['b', 'c']) peers.learn(name, true);
  peers.keepOnly(new Set(['b']));
  expect([peers.takesDeltas('b'), peers.takesDeltas('c')]).toEqual([true, undefined]);
});
