import { expect, test } from 'vitest';
import { mapOf, placed } from '../../../test/maps.js';
import { recordedLog } from '../../../test/stand-ins.js';
import { RedundancyWatch } from './redundancy-watch.js';

const three = mapOf([...'abc'], [placed('a', [...'bc'])]);
const one = mapOf(['a'], [placed('a', [])]);
const downToOne = 'some partitions are down to 1 of their 3 copies: keep 3 nodes running';

test.each([
  ['a node that has always been alone', [one], '', []],
  [
    'a cluster that shrinks and grows',
    [three, one, one, three],
    '',
    [downToOne, 'all partitions have their copies again'],
  ],
  ['one that shrank before this process began', [{ ...one, copiesReached: 3 }], '', [downToOne]],
  ['a policy that asks for fewer', [three, { ...one, policies: { followersWanted: 0 } }], '', []],
  ['a restart', Array(60).fill(three), 'b', []],
  [
    'a longer absence',
    Array(70).fill(three),
    'b',
    ['some partitions are down to 2 of their 3 copies: start b, or other nodes'],
  ],
])('the warnings of %s', (_title, maps, down, expected) => {
  const warnings = [];
  const watch = new RedundancyWatch({ warn: (_details, text) => warnings.push(text) });
  for (const map of maps) watch.check(map, (id) => id !== down);
  expect(warnings).toEqual(expected);
});

test('a cluster that grows from one node says once that it depends on that node, and once when it no longer does', () => {
  const roster = three.roster.map((node, at) => (at === 0 ? node : { ...node, probation: 'newcomer' }));
  const [growing, log] = [{ ...three, roster, voters: one.voters }, recordedLog()];
  const watch = new RedundancyWatch(log);
  const said = (map, down) => (watch.check(map, (id) => id !== down), log.lines.splice(0));
  expect([said(growing, 'c'), said(growing), said(growing), said(three, 'c'), said(three), said(three)]).toEqual([
    [],
    ['the cluster cannot lose a yet: b, c get their votes after they have run for a minute'],
    [],
    [],
    ['the cluster can now lose any one node'],
    [],
  ]);
});
