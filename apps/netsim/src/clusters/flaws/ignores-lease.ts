import { patched } from '@engram/cluster/testing';
import { allOf, ignoreLease } from '@engram/cluster/internal/simulation';
import { LeaseHolder } from '@engram/placement';
import type { ClusterFlaw } from './flaw.js';

export const ignoresLease: ClusterFlaw = {
  name: 'ignores-lease',
  summary: 'A primary goes on acknowledging writes after its lease has expired.',
  scenario: 'split',
  caughtBy: 'one-primary',
  plant: () =>
    allOf(
      patched(LeaseHolder.prototype, 'holdsLease', () => () => true),
      ignoreLease(),
    ),
};
