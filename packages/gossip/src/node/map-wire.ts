import type { EngramError } from '@engram/kernel';
import { commonVersion, versionRefusal, type VersionRange } from '@engram/kernel/internal/core';
import type { Outcome } from '../core/contacts.js';
import { decodeMapMessage, inVersion } from '../core/map-codec.js';
import {
  encodeMapMessage,
  mapVersions,
  realKindsVersion,
  type Envelope,
  type MapMessage,
} from '../core/map-messages.js';
import type { Link } from './link.js';
import { tooOldError } from './map-problems.js';

/** What a wire tells its map. */
export interface WireListener {
  /** For a push, returns why it is declined, if it is. */
  received(from: string, message: MapMessage, hasStepped: boolean): { readonly isLasting: boolean } | undefined;
  /** The map cannot exchange anything with this peer. */
  refused(peer: string, refusal: EngramError): void;
  reported(peer: string, reason: string): void;
}

/** What became of a message. */
export interface Sent {
  readonly outcome: Outcome;
  /** Whether the peer has read it in a version in which it would have declined it. */
  readonly isAnswered: boolean;
}

interface Peer {
  readonly versions: VersionRange;
  readonly bytesMax: number | undefined;
}

const peersMax = 4_096;

/**
 * Speaks with each peer in the highest common version. Every message tells the versions of its sender, and the latest one counts.
 *
 * Invariant: no message counts as delivered to a process that could not read it. Another release may answer at an address at any
 * time, after a roll back or behind a balancer. It then refuses the message, which is sent again in its version.
 */
export class MapWire {
  readonly #link: Link;
  readonly #listener: WireListener;
  readonly #peers = new Map<string, Peer>();

  constructor(link: Link, listener: WireListener) {
    this.#link = link;
    this.#listener = listener;
  }

  keepOnly(names: readonly string[]): void {
    const kept = new Set(names);
    for (const name of this.#peers.keys()) if (!kept.has(name)) this.#peers.delete(name);
  }

  /** Never rejects. */
  async send(to: string, bytes: Uint8Array): Promise<Sent> {
    const bytesMax = this.#peers.get(to)?.bytesMax ?? Infinity;
    if (bytes.length > bytesMax) {
      this.#listener.reported(to, `it takes messages of at most ${bytesMax} bytes, and a record for it is larger`);
      return { outcome: 'unanswered', isAnswered: false };
    }
    const version = this.#versionFor(to);
    const sent = await this.#sendIn(version, to, bytes);
    if (sent) return sent;
    const next = this.#versionFor(to);
    const again = next === version ? undefined : await this.#sendIn(next, to, bytes);
    return again ?? { outcome: 'unanswered', isAnswered: false };
  }

  /** Returns the answer, which only a message that is not taken has. */
  receive(from: string, bytes: Uint8Array, isOwn: boolean): Uint8Array | undefined {
    const envelope = decodeMapMessage(bytes);
    if (!envelope) {
      this.#listener.reported(from, 'it is not a message of this protocol');
      return undefined;
    }
    this.#learn(from, envelope);
    const answer = this.#answerTo(from, envelope, isOwn);
    return answer && envelope.version >= realKindsVersion ? encodeMapMessage(answer) : undefined;
  }

  #answerTo(from: string, { message, versions, hasStepped }: Envelope, isOwn: boolean): MapMessage | undefined {
    switch (message.kind) {
      case 'unknown':
        return undefined;
      case 'too-old':
        this.#listener.refused(from, tooOldError());
        return undefined;
      case 'unreadable':
        this.#listener.reported(from, 'one of its parts cannot be read');
        return { kind: 'declined', isLasting: true };
      case 'other-version':
        if (commonVersion(mapVersions, versions) === undefined)
          this.#listener.refused(from, versionRefusal('@engram/gossip', from, mapVersions, versions));
        return { kind: 'versions' };
      default: {
        const decline = this.#listener.received(from, message, hasStepped);
        // An address of the list may lead to this process, whose own copy confirms nothing.
        if (isOwn && message.kind === 'push') return { kind: 'declined', isLasting: false };
        return decline && { kind: 'declined', ...decline };
      }
    }
  }

  #learn(name: string, { versions, bytesMax }: Envelope): void {
    const known = this.#peers.get(name);
    const isSame = known?.versions.min === versions.min && known.versions.max === versions.max;
    if (isSame && bytesMax === undefined) return;
    if (!known && this.#peers.size === peersMax) this.#peers.delete(this.#peers.keys().next().value!);
    this.#peers.set(name, { versions, bytesMax });
  }

  /** A peer without a common version is still tried, because a process of another release may take its place. */
  #versionFor(name: string): number {
    const versions = this.#peers.get(name)?.versions;
    return (versions && commonVersion(mapVersions, versions)) ?? mapVersions.min;
  }

  /** Undefined if the peer does not speak the version. A link hands over the answer that says so before it resolves. */
  async #sendIn(version: number, to: string, bytes: Uint8Array): Promise<Sent | undefined> {
    const hasRealKinds = version >= realKindsVersion;
    const outcome = await this.#link.send(to, inVersion(bytes, version), hasRealKinds);
    if (outcome === 'lacks-real-kinds') {
      this.#peers.delete(to);
      return undefined;
    }
    const versions = this.#peers.get(to)?.versions;
    const isUnread = versions !== undefined && (version < versions.min || version > versions.max);
    if (outcome === 'delivered' && isUnread) return undefined;
    return { outcome, isAnswered: outcome === 'delivered' && hasRealKinds };
  }
}
