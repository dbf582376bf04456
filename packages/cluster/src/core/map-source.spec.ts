import { instant } from '@engram/kernel';
import { expect, test } from 'vitest';
import { MapSource } from './map-source.js';

const at = (ms: number) => instant(ms * 1_000);
const known = { version: 7, votersVersion: 3 };

function sourceWith(ports = {}, voted = known) {
  const [reads, rumours, sent, distrusted] = [[], [], [], []];
  const source = new MapSource(
    {
      coordinator: {
        canAsk: true,
        vote: { state: voted },
        read: (answer, _, options) => reads.push({ answer, options }),
        heardRumour: (state) => rumours.push(state),
      },
      known: () => known,
      isRemoved: () => false,
      others: () => [...'bcde'],
      send: (to, { epoch }) => sent.push(to + epoch),
      learn() {},
      distrust: (from, claim) => distrusted.push([from, claim]),
      ...ports,
    },
    { float: () => 0.5, shuffle: (all) => all },
  );
  const answer = (version) => reads.shift().answer({ kind: 'completed', state: { version } }, at(0));
  return { source, reads, rumours, sent, distrusted, answer };
}

test.each([
  [8, [['b', 'version 9 of the map, where the voters have 8']]],
  [9, []],
])('a rumour of map 9 is judged once, by a read that began after it and finds map %i', (version, expected) => {
  const { source, answer, distrusted } = sourceWith();
  source.askVoters(at(0));
  source.heardOfVersion('b', 9, at(0));
  answer(7);
  expect(distrusted).toEqual([]);
  answer(version);
  source.askVoters(at(0));
  answer(version);
  expect(distrusted).toEqual(expected);
});

test.each([
  [4, true, true],
  [4, false, false],
  [3, true, false],
])(
  'with a vote for the voters of map %i (those of map 3 are gone: %s), whether they are asked is %s',
  (votersVersion, areGone, asks) => {
    const { source, rumours, reads } = sourceWith({ areVotersGone: () => areGone }, { votersVersion });
    source.askOthers(at(0));
    expect([rumours, reads.length]).toEqual(asks ? [[{ votersVersion }], 1] : [[], 0]);
  },
);

test.each([
  [1_000, false],
  [30_000, true],
])('three others are asked every %i ms (decommissioned: %s)', (everyMs, isRemoved) => {
  const { source, sent } = sourceWith({ isRemoved: () => isRemoved });
  expect([0, everyMs - 1, everyMs].map((ms) => (source.askOthers(at(ms)), sent.splice(0).join()))).toEqual([
    'b7,c7,d7',
    '',
    'b7,c7,d7',
  ]);
});

test('a change of voters is left to its proposer for a while before each attempt to settle it', () => {
  const { source, reads, answer } = sourceWith();
  const readsAt = (ms) => (source.settleVoters(at(ms)), reads.map(({ options }) => options));
  expect([0, 4_499, 4_500].map(readsAt)).toEqual([[], [], [{ patientMs: 0, settles: true }]]);
  answer(7);
  expect(readsAt(4_501)).toEqual([]);
});
