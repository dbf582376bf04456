import type { Address } from './env.js';
import type { NodePattern } from './faults.js';

/**
 * The kinds of packet that a firewall tells apart. A `connect` opens a connection. A `request` is any later segment of the
 * end that has opened it, and a `reply` any segment of the end that has accepted it.
 */
export type PacketKind = 'datagram' | 'connect' | 'request' | 'reply';

/** Stops some of the packets in one direction. */
export interface FirewallRule {
  readonly from: NodePattern;
  readonly to: NodePattern;
  readonly stops: readonly PacketKind[];
  /** The port that a datagram goes to, or on which a connection was accepted. @default every port */
  readonly port?: number | undefined;
  /** Whether a stopped `connect` is refused. Otherwise it gets no answer. @default false */
  readonly refuses?: boolean;
}

/** The first rule that stops a packet. `address` is where the datagram goes, or where the connection is accepted. */
export function ruleAgainst(
  rules: readonly FirewallRule[],
  kind: PacketKind,
  from: string,
  to: string,
  address: Address,
): FirewallRule | undefined {
  return rules.find((rule) => {
    const isSender = rule.from === '*' || rule.from === from;
    const isReceiver = rule.to === '*' || rule.to === to;
    const isPort = rule.port === undefined || address.endsWith(`:${rule.port}`);
    return isSender && isReceiver && isPort && rule.stops.includes(kind);
  });
}
