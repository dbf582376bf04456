import { nowMs, type Clock, type NodeId } from '@engram/kernel';

/** How long the result of a probe stands. */
const probeEveryMs = 3_000;

export interface ClosedPortsPorts {
  readonly clock: Clock;
  /** The peers that membership has no doubt about. */
  running(): readonly NodeId[];
  /** Whether a peer runs, and no relay carries the calls to it. */
  isCalledDirectly(peer: NodeId): boolean;
  /** Opens a new connection. A peer that is only slow has accepted it. */
  probe(peer: NodeId, done: (isAccepted: boolean) => void): void;
  /** The closed ports for which the peer is to blame have changed. */
  changed(blamed: readonly NodeId[]): void;
}

/**
 * Finds the peers that run and take no new connection. Leases and replication go on over the connections that are open, so
 * only requests that must be forwarded to such a peer fail.
 */
export class ClosedPorts {
  readonly #ports: ClosedPortsPorts;
  readonly #closed = new Set<NodeId>();
  /** The peers that were suspected while another node took a connection. For the others, this node may be the cause. */
  readonly #suspects = new Set<NodeId>();
  /** When each peer may be probed again. Infinity while a probe is under way. */
  readonly #probeAtMs = new Map<NodeId, number>();

  constructor(ports: ClosedPortsPorts) {
    this.#ports = ports;
  }

  /** Whether this node can connect to none of several peers. The fault is then its own, such as a lack of descriptors. */
  get areAllClosed(): boolean {
    if (this.#closed.size < 2) return false;
    return this.#ports.running().every((peer) => this.#closed.has(peer));
  }

  has(peer: NodeId): boolean {
    return this.#closed.has(peer);
  }

  /** A peer could not be called, although some other node takes connections. If none did, no failover would help. */
  suspect(peer: NodeId): void {
    if (!this.#ports.isCalledDirectly(peer) || this.#suspects.has(peer)) return;
    this.#suspects.add(peer);
    if (this.#closed.has(peer)) this.#report();
    this.check(peer);
  }

  /** Probes a peer, unless that was done a moment ago. */
  check(peer: NodeId): void {
    if (this.#probeAtMs.has(peer) || !this.#ports.isCalledDirectly(peer)) return;
    this.#probeAtMs.set(peer, Infinity);
    this.#ports.probe(peer, (isAccepted) => {
      this.#probeAtMs.set(peer, nowMs(this.#ports.clock) + probeEveryMs);
      this.#set(peer, !isAccepted && this.#ports.isCalledDirectly(peer));
    });
  }

  /** A call has reached its peer. */
  reached(peer: NodeId): void {
    this.#set(peer, false);
  }

  /** Probes the closed ports again. Must be called about once a second. */
  sweep(): void {
    const atMs = nowMs(this.#ports.clock);
    for (const [peer, probeAtMs] of this.#probeAtMs) {
      if (probeAtMs > atMs) continue;
      this.#probeAtMs.delete(peer);
      if (!this.#closed.has(peer)) this.#suspects.delete(peer);
    }
    for (const peer of this.#closed) {
      if (this.#ports.isCalledDirectly(peer)) this.check(peer);
      else this.#set(peer, false);
    }
    const isCauseUnknown = !this.#closed.isSubsetOf(this.#suspects);
    if (isCauseUnknown) for (const peer of this.#ports.running()) this.check(peer);
  }

  #set(peer: NodeId, isClosed: boolean): void {
    if (isClosed === this.#closed.has(peer)) return;
    if (isClosed) this.#closed.add(peer);
    else this.#closed.delete(peer);
    if (this.#suspects.has(peer)) this.#report();
    if (!isClosed) this.#suspects.delete(peer);
  }

  #report(): void {
    this.#ports.changed([...this.#closed.intersection(this.#suspects)]);
  }
}
