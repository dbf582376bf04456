import { after, type Clock } from '@engram/kernel';
import type { Outcome } from '../core/contacts.js';

/** A peer that has not responded this long after the first message to it causes a warning. */
export const firstResponseMs = 10_000;
const peersMax = 4_096;

interface Peer {
  outcome: Outcome | undefined;
  readonly stopWaiting: () => void;
}

/** Knows which peers the messages of a map reach, and notices those that never respond. */
export class PeerWatch {
  readonly #clock: Clock;
  readonly #onSilent: (peer: string, outcome: Outcome | undefined) => void;
  readonly #peers = new Map<string, Peer>();

  constructor(clock: Clock, onSilent: (peer: string, outcome: Outcome | undefined) => void) {
    this.#clock = clock;
    this.#onSilent = onSilent;
  }

  isReachable(name: string): boolean {
    return this.#peers.get(name)?.outcome === 'delivered';
  }

  sending(name: string): void {
    this.#peerOf(name);
  }

  /** A peer that can send may still be unable to receive, so its message counts only until one to it has an outcome. */
  received(name: string): void {
    const peer = this.#peerOf(name);
    peer.outcome ??= 'delivered';
    peer.stopWaiting();
  }

  note(name: string, outcome: Outcome): void {
    // A failure may come after the peer has left the list.
    const peer = outcome === 'delivered' ? this.#peerOf(name) : this.#peers.get(name);
    if (!peer || peer.outcome === outcome) return;
    peer.outcome = outcome;
    if (outcome === 'delivered') peer.stopWaiting();
  }

  /** Forgets all other peers. */
  keepOnly(names: readonly string[]): void {
    const kept = new Set(names);
    for (const name of this.#peers.keys()) if (!kept.has(name)) this.#forget(name);
  }

  stop(): void {
    for (const { stopWaiting } of this.#peers.values()) stopWaiting();
  }

  #forget(name: string): void {
    this.#peers.get(name)?.stopWaiting();
    this.#peers.delete(name);
  }

  #peerOf(name: string): Peer {
    const known = this.#peers.get(name);
    if (known) return known;
    if (this.#peers.size === peersMax) this.#forget(this.#peers.keys().next().value!);
    const stopWaiting = after(this.#clock, firstResponseMs, () => this.#onSilent(name, peer.outcome));
    const peer: Peer = { outcome: undefined, stopWaiting };
    this.#peers.set(name, peer);
    return peer;
  }
}
