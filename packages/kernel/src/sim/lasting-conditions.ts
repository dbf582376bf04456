/** Faults of the network that hit one node or one link, leave a part of its traffic through, and last until they are lifted. */
import { unreachable } from '../assert.js';
import type { Random } from '../random.js';
import type { FirewallRule, PacketKind } from './firewall.js';
import type { Network } from './network.js';
import type { SimWorld } from './sim-world.js';

export type { FirewallRule, PacketKind };

export const networkConditionKinds = [
  /** Everything that arrives at the node's ports is dropped. The connections that it opens work both ways. */
  'deaf',
  /** The same for TCP alone. */
  'deaf-tcp',
  /** New connections to the node get no answer. Those that are open go on. */
  'no-accept',
  /** New connections to the node are refused. Those that are open go on. */
  'refuses',
  /** The node opens no connection, and those that it has opened hang. It can be called. */
  'no-dial',
  /** No datagram reaches or leaves the node. */
  'no-udp',
  /** No connection from or to the node works. */
  'no-tcp',
  /** Nothing of the node reaches one peer. */
  'one-way',
] as const;
export type NetworkConditionKind = (typeof networkConditionKinds)[number];

/** A condition as plain data. All nodes but `node` reach each other as before. */
export interface NetworkCondition {
  readonly kind: NetworkConditionKind;
  readonly node: string;
  /** The other end of the link of `one-way`. */
  readonly peer: string;
  /** Limits a condition of incoming traffic to this port of the node. @default every port */
  readonly port?: number | undefined;
}

const segments: readonly PacketKind[] = ['connect', 'request', 'reply'];

/** Draws a condition among two or more nodes. Half of the conditions of incoming traffic hit only one of `ports`. */
export function randomNetworkCondition(
  random: Random,
  nodes: readonly string[],
  ports: readonly number[] = [],
): NetworkCondition {
  const [node, peer] = random.shuffle(nodes) as [string, string];
  const kind = random.pick(networkConditionKinds);
  const port = ports.length > 0 && random.chance(0.5) ? random.pick(ports) : undefined;
  return { kind, node, peer, port };
}

export function rulesOf({ kind, node, peer, port }: NetworkCondition): readonly FirewallRule[] {
  const incoming = { from: '*', to: node };
  const outgoing = { from: node, to: '*' };
  switch (kind) {
    case 'deaf':
      return [{ ...incoming, port, stops: ['datagram', 'connect', 'request'] }];
    case 'deaf-tcp':
      return [{ ...incoming, port, stops: ['connect', 'request'] }];
    case 'no-accept':
      return [{ ...incoming, port, stops: ['connect'] }];
    case 'refuses':
      return [{ ...incoming, port, stops: ['connect'], refuses: true }];
    case 'no-dial':
      return [{ ...outgoing, stops: ['connect', 'request'] }];
    case 'no-udp':
      return [incoming, outgoing].map((direction) => ({ ...direction, stops: ['datagram'] }));
    case 'no-tcp':
      return [incoming, outgoing].map((direction) => ({ ...direction, stops: segments }));
    case 'one-way':
      return [{ from: node, to: peer, stops: ['datagram', ...segments] }];
    default:
      return unreachable(kind);
  }
}

/** Replaces the rules of the world's firewall. A `heal` leaves them in force, and an empty list lifts them. */
export function setFirewall(world: SimWorld, rules: readonly FirewallRule[]): void {
  (world.network as Network).setFirewall(rules);
}
