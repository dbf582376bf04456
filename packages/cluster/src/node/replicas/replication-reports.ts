import type { ReplicationEffect } from '@engram/replication/core';
import type { ReplicatedNodeOptions } from '../driver-options.js';

/** Passes on the effects of replication that an operator should know of. */
export function reportReplication(
  effect: ReplicationEffect,
  options: Pick<ReplicatedNodeOptions, 'log' | 'onLagChanged'>,
): void {
  const { log } = options;
  switch (effect.kind) {
    case 'lag-high':
    case 'lag-normal':
      return options.onLagChanged(effect, effect.kind === 'lag-high');
    case 'corrupt-entry':
      return log.warn(
        { peer: effect.peer, partition: effect.partition, epoch: effect.epoch, seq: effect.seq },
        effect.differs
          ? 'a follower has other entries than this primary at the same positions, because a node ran on an older copy of its disk: a server merges them; with a library node, save what only the follower has, and start it with an empty disk'
          : 'received a corrupt entry; it was rejected and is requested again',
      );
    case 'log-unreadable':
      return log.warn(
        { peer: effect.peer, partitions: effect.partitions, reason: effect.reason },
        'the log of this node cannot be read where a replica lacks entries; sending it a snapshot instead',
      );
    case 'peer-refused':
      return log.warn(
        { peer: effect.peer, reason: effect.reason, ours: effect.ours, theirs: effect.theirs },
        'replication with a node was refused',
      );
    case 'entries-diverged':
      if (effect.hasMoved)
        return log.info(
          { partition: effect.partition, entries: effect.entries },
          'offering the last entries of a replica that has moved to its primary',
        );
      return log.warn(
        { partition: effect.partition, entries: effect.entries },
        'found log entries that the current primary does not have; sending them to the primary',
      );
    case 'remove-replica':
      return log.info({ partition: effect.partition }, 'removed a replica that is now assigned to another node');
    case 'entries-reappended':
      return log.info(
        { partition: effect.partition, from: effect.from, entries: effect.entries },
        'reappended entries that a former primary had not replicated',
      );
    default:
      return;
  }
}
