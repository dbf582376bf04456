import type { ClusterId, Random } from '@engram/kernel';
import { clusterTagOf, packetHeader } from '../transport/codec.js';
import type { Address } from '../membership/member.js';
import type { StreamId } from '../messages.js';
import type { SwimCore } from '../swim.js';
import { ownTerms, PeerTerms } from '../transport/terms.js';
import type { CallMessage } from './frames.js';
import type { CallEffect } from './messages.js';

/** What calls read of the membership protocol. They never change it. */
export type Membership = Pick<SwimCore, 'phase' | 'clusterId' | 'options' | 'self' | 'member'>;

export interface CallLimits {
  /** Kept connections in each direction. */
  readonly connectionsMax: number;
  /** Connections that this node relays for other members. Each takes two sockets. */
  readonly tunnelsMax: number;
  /** The caller closes a connection after this time without calls. */
  readonly idleMs: number;
  /** Unanswered calls on one connection; more wait at the caller. Both sides must agree on it. */
  readonly callsPerConnectionMax: number;
  /** Unfinished calls to one member, so that a stuck member leaves room for the others. */
  readonly callsPerMemberMax: number;
  /** Payload that waits for one member. */
  readonly bytesPerMemberMax: number;
  /** Unfinished calls of this node. Also the limit of running handlers. */
  readonly callsMax: number;
  /** Payload that waits to be sent. Also the limit of what running handlers and unsent answers hold. */
  readonly bytesMax: number;
}

export const callLimits: CallLimits = {
  connectionsMax: 1_024,
  tunnelsMax: 256,
  idleMs: 30_000,
  callsPerConnectionMax: 1_024,
  callsPerMemberMax: 16_384,
  bytesPerMemberMax: 64 * 2 ** 20,
  callsMax: 65_536,
  bytesMax: 256 * 2 ** 20,
};

/** Streams of the membership protocol count from 1, and never get this far. */
export const firstCallStream: StreamId = 2 ** 48;

export interface CallSettings {
  readonly cluster: ClusterId;
  readonly membership: Membership;
  readonly random: Random;
  /** Whether members without a route and blocked protocols are looked for and reported. */
  readonly watchesRoutes: boolean;
  /** Shared with the membership protocol. @default a table of its own */
  readonly peers?: PeerTerms;
  /** @default callLimits */
  readonly limits?: CallLimits;
}

/** What the parts of a `CallCore` share. */
export class CallContext {
  readonly membership: Membership;
  readonly peers: PeerTerms;
  readonly limits: CallLimits;
  readonly random: Random;
  readonly watchesRoutes: boolean;
  readonly #cluster: ClusterId;
  #header: Uint8Array;
  #headerId: string | undefined;
  #effects: CallEffect[] = [];
  #nextStream = firstCallStream;

  constructor({ cluster, membership, random, watchesRoutes, peers, limits = callLimits }: CallSettings) {
    this.peers = peers ?? new PeerTerms((id) => membership.member(id));
    this.#cluster = cluster;
    this.#header = packetHeader(cluster);
    this.membership = membership;
    this.limits = limits;
    this.random = random;
    this.watchesRoutes = watchesRoutes;
  }

  get header(): Uint8Array {
    if (this.#headerId !== this.membership.clusterId) {
      this.#headerId = this.membership.clusterId;
      this.#header = packetHeader(this.#cluster, this.#headerId);
    }
    return this.#header;
  }

  /** The hash of the cluster id; 0 while it is unknown. */
  get tag(): number {
    return clusterTagOf(this.header);
  }

  /** False if both this node and a peer know their cluster ids, and they differ. */
  fits(clusterId: string | undefined): boolean {
    const own = this.membership.clusterId;
    return clusterId === undefined || own === undefined || clusterId === own;
  }

  /** The response to an opening. */
  welcome(readsTerms: boolean): CallMessage {
    const { clusterId, options } = this.membership;
    const { id: name, generation } = this.membership.self();
    return { kind: 'welcome', name, generation, clusterId, terms: readsTerms ? ownTerms(options) : undefined };
  }

  /** Opens a stream with its first frame. Without an address, the stream leads to this node itself. */
  open(to: Address | undefined, bytes: Uint8Array): StreamId {
    const stream = this.#nextStream++;
    this.emit({ kind: 'open-stream', stream, to, bytes });
    return stream;
  }

  emit(effect: CallEffect): void {
    this.#effects.push(effect);
  }

  takeEffects(): readonly CallEffect[] {
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }
}
