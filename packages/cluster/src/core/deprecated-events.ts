/** The events of release af5a3e8, and their translation. */
import { unreachable, type ClusterId } from '@engram/kernel';
import type { ClusterPolicies } from '@engram/placement/core';
import type { ReplicationInput } from '@engram/replication/core';
import type { AdminCommand } from './admin-commands.js';
import type { ClusterEvent, NodeInfo, SeenNode } from './cluster-messages.js';

/** @deprecated Use `AdminCommand`. Its policies are `followersWanted` and `partitionPolicy`. */
export type Verb =
  | Exclude<AdminCommand, { kind: 'set-policies' }>
  | {
      readonly kind: 'set-policies';
      readonly policies: Partial<ClusterPolicies> & {
        readonly factor?: number;
        readonly partition?: ClusterPolicies['partitionPolicy'];
      };
    };

export type DeprecatedClusterEvent =
  /** Deprecated: use `cluster-joined`. */
  | { readonly kind: 'joined'; readonly clusterId: ClusterId; readonly founded: boolean }
  /** Deprecated: use `members-changed`. */
  | { readonly kind: 'members'; readonly nodes: readonly SeenNode[] }
  /** Deprecated: use `addresses-changed`. */
  | { readonly kind: 'card-changed'; readonly card: NodeInfo }
  /** Deprecated: use `vote-persisted`. */
  | { readonly kind: 'acceptor-persisted' }
  /** Deprecated: use `vote-persist-failed`. */
  | { readonly kind: 'acceptor-persist-failed'; readonly reason: string }
  /** Deprecated: use `admin-command`. */
  | { readonly kind: 'verb-asked'; readonly request: number; readonly verb: Verb }
  /** Deprecated: use `leave`. */
  | { readonly kind: 'leaving' };

export function currentEvent(event: DeprecatedClusterEvent): ClusterEvent {
  switch (event.kind) {
    case 'joined':
      return { kind: 'cluster-joined', clusterId: event.clusterId, bootstraps: event.founded };
    case 'members':
      return { ...event, kind: 'members-changed' };
    case 'card-changed':
      return { kind: 'addresses-changed', addresses: event.card.addresses };
    case 'acceptor-persisted':
      return { kind: 'vote-persisted' };
    case 'acceptor-persist-failed':
      return { ...event, kind: 'vote-persist-failed' };
    case 'verb-asked':
      return { kind: 'admin-command', request: event.request, verb: currentCommand(event.verb) };
    case 'leaving':
      return { kind: 'leave' };
    default:
      return unreachable(event);
  }
}

function currentCommand(command: Verb): AdminCommand {
  if (command.kind !== 'set-policies') return command;
  const { factor, partition, ...policies } = command.policies;
  return {
    kind: 'set-policies',
    policies: {
      ...policies,
      ...(factor !== undefined && { followersWanted: factor }),
      ...(partition !== undefined && { partitionPolicy: partition }),
    },
  };
}

const replicationKinds = {
  'batch-entries': 'batch-size-changed',
  appended: 'log-appended',
  'append-failed': 'log-append-failed',
  persisted: 'replica-persisted',
  'stream-failed': 'stream-open-failed',
  'snapshot-failed': 'snapshot-read-failed',
  installed: 'snapshot-merged',
  'install-failed': 'snapshot-merge-failed',
} as const;
type ReplicationKinds = typeof replicationKinds;
const currentKinds = new Map<string, string>(Object.entries(replicationKinds));

/** @deprecated Use `ReplicationInput`. */
export type DeprecatedReplicationInput = {
  [Kind in keyof ReplicationKinds]: Omit<Extract<ReplicationInput, { kind: ReplicationKinds[Kind] }>, 'kind'> & {
    readonly kind: Kind;
  };
}[keyof ReplicationKinds];

/** The cluster core reads events and effects of replication itself, so both must have today's kinds. */
export function currentReplicationInput(event: ReplicationInput | DeprecatedReplicationInput): ReplicationInput {
  const kind = currentKinds.get(event.kind);
  return (kind === undefined ? event : { ...event, kind }) as ReplicationInput;
}
