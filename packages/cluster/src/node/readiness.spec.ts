import { expect, test } from 'vitest';
import { mapOf, placed } from '../../test/maps.js';
import { Readiness } from './readiness.js';

const [whole, short] = [[placed('a', ['b', 'c'])], [placed('a', ['b'])]];

test.each([
  ['three voters of five nodes', mapOf([...'abcde'], whole), '', 'the next voters of the cluster'],
  ['three voters that were five, while one node stays away', mapOf([...'abcde'], whole), 'e', undefined],
  ['a missing replica', mapOf([...'abc'], short), '', 'replicas that are being filled'],
  [
    'a missing replica and paused moves',
    mapOf([...'abc'], short, { movesPaused: true }),
    '',
    expect.stringContaining('resume moves'),
  ],
])('what a node waits for with %s', (_, map, down, expected) => {
  const core = { leaves: { awaited() {} }, isAlive: (id) => !down.includes(id) };
  const driver = { core, map: () => map, coordinator: {}, hasQuorum: () => true };
  expect(new Readiness('a', driver, { formation: () => ({}) }, { now: () => 0 }).waitsFor()).toEqual(expected);
});
