import { patched } from '@engram/cluster/testing';
import { LeaseGranter } from '@engram/placement';
import type { ClusterFlaw } from './flaw.js';

export const neverTakesOver: ClusterFlaw = {
  name: 'never-takes-over',
  summary: 'The lease of a dead primary never expires in the eyes of the others, so nobody takes over.',
  scenario: 'failover',
  caughtBy: 'writes-return',
  plant: () => patched(LeaseGranter.prototype, 'runsOutInMs', () => () => 60_000),
};
