import { expect, test } from 'vitest';
import { mapOf, placed } from '../../../test/maps.js';
import { MajorityWatch } from './majority-watch.js';

const map = {
  ...mapOf([...'abcde'], [placed('a', ['b', 'c']), placed('a', ['d'])]),
  voters: [...'abc'].map((id) => ({ id })),
};
const without = (gone, lacksVoters = false) => ({ map, lacksVoters, isAlive: (id) => !gone.includes(id) });

test.each([
  ['b', false, undefined],
  ['bcd', false, { partitions: [0, 1], absent: ['b', 'c', 'd'] }],
  ['bd', false, { partitions: [1], absent: ['d'] }],
  ['bce', true, { partitions: [0], absent: ['b', 'c'] }],
  ['be', true, { partitions: [], absent: ['b', 'e'] }],
  ['', true, { partitions: [], absent: [] }],
])('without "%s" (voters lacking: %s), the eleventh check finds %j', (gone, voters, lost) => {
  const watch = new MajorityWatch({ warn() {} });
  watch.check(without(''), 'recover');
  const found = Array.from({ length: 11 }, () => (watch.check(without(gone, voters), 'recover'), watch.lost));
  expect(found.slice(-2)).toEqual([undefined, lost && { voters, ...lost }]);
});

test.each([
  [11, '1 partition has no majority of replicas', 'd', without('d')],
  [66, 'this node reaches no majority of the voters', 'b, c', { lacksVoters: true, missed: ['c', 'b'] }],
])('check %i after a start warns once that %s, and the return is reported', (checks, what, absent, facts) => {
  const warnings = [];
  let check = 1;
  const watch = new MajorityWatch({ warn: (_, text) => warnings.push([check, text]) });
  for (; check < 72; check++) watch.check(check < 70 ? facts : without(''), 'recover');
  expect(warnings).toEqual([
    [
      checks,
      `${what}, so quorum writes fail: start or reconnect ${absent}; only if those disks are gone for good, recover`,
    ],
    [70, 'the voters and all partitions have a majority again'],
  ]);
});
