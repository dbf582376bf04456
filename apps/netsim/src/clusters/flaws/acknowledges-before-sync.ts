import { patched } from '@engram/cluster/testing';
import { WriteAheadLogCore, type LogEffect } from '@engram/replication/core';
import type { ClusterFlaw } from './flaw.js';

export const acknowledgesBeforeSync: ClusterFlaw = {
  name: 'acknowledges-before-sync',
  summary: 'A node acknowledges writes before its disk has them.',
  scenario: 'power-cut',
  caughtBy: 'nothing-lost',
  plant: () =>
    patched(
      WriteAheadLogCore.prototype,
      'handle',
      (right) =>
        function (this: WriteAheadLogCore, event, now): readonly LogEffect[] {
          const effects = right.call(this, event, now);
          if (!effects.some(({ kind }) => kind === 'sync')) return effects;
          return [...effects.filter(({ kind }) => kind !== 'sync'), ...this.handle({ kind: 'synced' }, now)];
        },
    ),
};
