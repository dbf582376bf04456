import { expect, test } from 'vitest';
import { SteppedClock } from '../../../test/stand-ins.js';
import { NodeWatch } from './node-watch.js';

test.each([
  ['one', [{ lacksVoters: true, missed: ['b'] }]],
  [undefined, []],
])('a node that has yet to join misses a majority only if it has heard of a cluster: %s', (clusterId, expected) => {
  const [checks, observers] = [[], []];
  const driver = {
    map() {},
    coordinator: { name: 'builtin' },
    recovery: { clusterId: () => clusterId },
    majority: { check: (facts) => checks.push(facts) },
  };
  const members = { all: [{ name: 'b' }, { name: 'c' }], reachable: [{ name: 'c' }] };
  const peers = { observe: (each) => observers.push(each), swim: { members } };
  const node = { id: 'a', driver, peers, membership: { formation: () => ({ state: 'forming' }) } };
  void new NodeWatch(node, {}, new SteppedClock());
  observers[0].onCheck();
  expect(checks).toMatchObject(expected);
});
