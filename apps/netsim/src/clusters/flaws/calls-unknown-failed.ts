import { patched } from '@engram/cluster/testing';
import { ReplicationCore, type ReplicationEffect } from '@engram/replication/core';
import type { ClusterFlaw } from './flaw.js';

export const callsUnknownFailed: ClusterFlaw = {
  name: 'calls-unknown-failed',
  summary: 'A primary that is deposed reports its unfinished writes as failed, although they may survive.',
  scenario: 'split',
  caughtBy: 'nothing-invented',
  plant: () =>
    patched(
      ReplicationCore.prototype,
      'handle',
      (right) =>
        function (this: ReplicationCore, event, now) {
          return right.call(this, event, now).map((effect): ReplicationEffect => {
            if (effect.kind !== 'indeterminate') return effect;
            return { kind: 'refused', request: effect.request, refusal: { reason: 'log', message: 'it was deposed' } };
          });
        },
    ),
};
