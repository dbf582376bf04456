import { expect, test } from 'vitest';
import { FakeMembership, nodeIn } from '../../test/fake-membership.js';
import { FakePlacement } from '../../test/fake-placement.js';
import { clusterWarnings } from './conditions.js';
import { clusterStatusIn, healthIn } from '../../test/fake-account.js';

const placement = new FakePlacement();

function membershipWith(other: object): FakeMembership {
  const membership = new FakeMembership();
  membership.nodes = () => [nodeIn('a', 'alive'), { ...nodeIn('b', 'alive'), ...other }];
  return membership;
}

test('a problem of any node makes every node and the cluster degraded', async () => {
  const membership = membershipWith({ problems: ['its disk does not respond'] });
  expect(await healthIn(membership, placement)).toEqual({
    status: 'degraded',
    reasons: ['node b: its disk does not respond'],
  });
  expect(await clusterStatusIn(membership, placement)).toBe('degraded');
});

test('a warning is shown, and changes no status', async () => {
  const membership = membershipWith({ warnings: ['its UDP probes get no answer'] });
  expect(clusterWarnings(membership, placement)).toEqual(['node b: its UDP probes get no answer']);
  expect([(await healthIn(membership, placement)).status, await clusterStatusIn(membership, placement)]).toEqual([
    'healthy',
    'healthy',
  ]);
});

test('what a dead node said last is not shown', () => {
  expect(clusterWarnings(membershipWith({ state: 'dead', warnings: ['old news'] }), placement)).toEqual([]);
});

test.each([
  ['its RAM is low', 'healthy'],
  ['its RAM is full', 'degraded'],
])('beside a node that says "%s", the node and the cluster are %s', async (reason, status) => {
  const membership = membershipWith({ lackOfRoom: { reason, cannotWrite: false } });
  membership.stateOf = () => 'alive';
  expect((await healthIn(membership, placement)).status).toBe(status);
  expect(await clusterStatusIn(membership, placement)).toBe(status);
});
