import type { MapChange, RosterNode } from '@engram/placement';
import { isUnconfirmed } from '../../core/leaving/leave-marks.js';

/**
 * Summarizes the changes of a map in one line for people: `n2 took over 171 partitions from n3`. Changes of the
 * same kind are counted together, because one failover may change hundreds of partitions.
 */
export function summarizeMapChanges(changes: readonly MapChange[]): string {
  const counts = new Map<string, number>();
  const lines: string[] = [];
  const count = (what: string): void => void counts.set(what, (counts.get(what) ?? 0) + 1);
  for (const change of changes) {
    switch (change.kind) {
      case 'node-joined':
        lines.push(`${change.node.id} is in the roster`);
        break;
      case 'node-removed':
        lines.push(`${change.node.id} left the roster`);
        break;
      case 'node-changed':
        if (change.before.state !== change.node.state) lines.push(`${change.node.id} is ${change.node.state}`);
        else if (isConfirmation(change.before, change.node)) lines.push(`${change.node.id} confirms its decommission`);
        else lines.push(`${change.node.id} has other addresses`);
        break;
      case 'voters-changed':
        lines.push(`voters are ${change.voters.map(({ id }) => id).join(', ')}`);
        break;
      case 'policies-changed':
        lines.push(
          `policies are factor ${change.policies.followersWanted}, ack ${change.policies.ack}, partition ${change.policies.partitionPolicy}`,
        );
        break;
      case 'moves-paused':
        lines.push('moves are paused');
        break;
      case 'moves-resumed':
        lines.push('moves are resumed');
        break;
      case 'format-raised':
        lines.push(`the upgrade to format ${change.format.number} is finalized`);
        break;
      case 'primary-changed':
        count(`${change.to} took over # from ${change.from}${change.provisional ? ', provisionally' : ''}`);
        break;
      case 'replicas-changed':
        for (const node of change.added) count(`${node} holds a replica of # more`);
        for (const node of change.removed) count(`${node} holds a replica of # fewer`);
        break;
      case 'move-started':
        count(`${change.to} is a learner for #`);
        break;
      case 'move-ended':
        if (!change.done) count(`${change.to} is no longer a learner for #`);
        break;
    }
  }
  return [
    ...lines,
    ...[...counts].map(([what, times]) => what.replace('#', `${times} ${times === 1 ? 'partition' : 'partitions'}`)),
  ].join('; ');
}

function isConfirmation(before: RosterNode, after: RosterNode): boolean {
  return after.state === 'decommissioning' && isUnconfirmed(before) && !isUnconfirmed(after);
}
