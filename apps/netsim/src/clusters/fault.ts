import type { ClusterFault } from '@engram/cluster/internal/simulation';

export type { ClusterFault };

/** The nodes that a fault names. */
export function nodesOf(fault: ClusterFault): readonly string[] {
  switch (fault.kind) {
    case 'partition':
      return fault.groups.flat();
    case 'block':
      return [...fault.from, ...fault.to];
    case 'disturb':
      return [fault.from, fault.to].filter((node) => node !== '*');
    case 'heal':
      return [];
    default:
      return [fault.node];
  }
}

/** When a fault that ends by itself is over. For the others, the time at which they happen. */
export const endOf = (fault: { readonly atMs: number; readonly forMs?: number }): number =>
  fault.atMs + (fault.forMs ?? 0);

/** `a, b and c`. */
export const listed = (names: readonly string[]): string =>
  names.length < 2 ? names.join('') : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;

/** `partitions 1 and 4`. */
export const partitionList = (partitions: readonly number[]): string =>
  `partition${partitions.length === 1 ? '' : 's'} ${listed([...partitions].sort((a, b) => a - b).map(String))}`;

/** What an operator would say about the fault. */
export function faultInWords(fault: ClusterFault): string {
  switch (fault.kind) {
    case 'kill':
      return `${fault.node} ${fault.how === 'power' ? 'loses power' : 'is killed'}`;
    case 'restart':
      if (fault.damage) return `${fault.node} starts again with one ${fault.damage} file`;
      return `${fault.node} starts again${fault.storage === 'lost' ? ' with an empty disk' : ''}`;
    case 'stop':
      return `${fault.node} is asked to stop`;
    case 'pause':
      return `${fault.node} freezes for ${fault.forMs / 1_000} s`;
    case 'partition':
      if (fault.of === 'ring') return 'each node reaches only its two neighbours';
      return `the network splits, and ${fault.groups.map(listed).join(' no longer reaches ')}`;
    case 'block':
      return `no packet from ${listed(fault.from)} reaches ${listed(fault.to)}`;
    case 'disturb':
      return `links${fault.from === '*' ? '' : ` from ${fault.from}`}${fault.to === '*' ? '' : ` to ${fault.to}`} become bad: ${JSON.stringify(fault.link)}`;
    case 'jump-wall-clock':
      return `the clock of ${fault.node} jumps by ${fault.byMs / 1_000} s`;
    case 'drift':
      return `the clock of ${fault.node} drifts by ${fault.ppm} ppm`;
    case 'heal':
      return 'the network is whole again';
    case 'slow-disk':
      return `the disk of ${fault.node} is slow for ${fault.forMs / 1_000} s: ${fault.syncMs} ms for each sync`;
    case 'hung-disk':
      return `the disk of ${fault.node} hangs for ${fault.forMs / 1_000} s`;
    case 'full-disk':
      return `the disk of ${fault.node} is full for ${fault.forMs / 1_000} s`;
    case 'firewall':
      return `a firewall at ${fault.node} causes the condition ${fault.condition.kind} for ${fault.forMs / 1_000} s`;
    case 'older-disk':
      return `the disk of ${fault.node} is copied, and the node restarts from that copy ${fault.forMs / 1_000} s later`;
    case 'join':
      return `${fault.node}, a new node, joins`;
  }
}

/** Whether the action ends a fault instead of causing one. */
export const isRepair = ({ kind }: ClusterFault): boolean => kind === 'heal' || kind === 'restart';
