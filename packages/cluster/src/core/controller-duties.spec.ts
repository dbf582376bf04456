import { expect, test } from 'vitest';
import { mapOf, placed } from '../../test/maps.js';
import { ControllerDuties } from './controller-duties.js';
import { withMark } from './leaving/leave-marks.js';

test.each([
  ['', true],
  ['b', true],
  ['d', false],
])('whether a hand-over gives d a vote while "%s" is silent: %s', (silent, getsVote) => {
  const before = mapOf([...'abcd'], [placed('a', ['b', 'c'])]);
  const [map, proposed] = [{ ...before, ...withMark(before, ['c'], 'handing-over') }, []];
  for (const { id } of map.roster) {
    const ports = {
      id,
      neighbours: { isCountedOn: () => true },
      signs: { isCutOff: () => false, declines: () => false },
      room: { cannotWrite: () => false },
      writer: { change: (_content, voters) => proposed.push(...voters) },
      isSilent: (node) => node === silent,
    };
    new ControllerDuties({}, ports).addFirstVoters(map, 0);
  }
  expect(proposed.some(({ id }) => id === 'd')).toBe(getsVote);
});
