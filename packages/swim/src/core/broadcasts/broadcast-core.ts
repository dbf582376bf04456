import {
  assert,
  instant,
  msBetween,
  plusMs,
  unreachable,
  type Core,
  type Instant,
  type NodeId,
  type Random,
  type Wake,
} from '@engram/kernel';
import { isReachable } from '../claims.js';
import { Deadlines } from '../deadlines.js';
import { earliest } from '../instants.js';
import type { Member } from '../member.js';
import type { SwimCore } from '../swim.js';
import type { Batch, Broadcast, Receipt } from './batch.js';
import { BroadcastLog } from './broadcast-log.js';

export type BroadcastCoreEvent =
  | ({ readonly kind: 'broadcast' } & Broadcast)
  /** Every `send-batch` ends with this event. */
  | { readonly kind: 'batch-finished'; readonly id: number; readonly receipt: Receipt }
  | { readonly kind: 'member-changed'; readonly member: Member; readonly isForgotten: boolean }
  /** This node has left or was superseded. */
  | { readonly kind: 'stopped' };

export type BroadcastEffect =
  /** `via` is the member that the batch is for, or a relay. */
  | { readonly kind: 'send-batch'; readonly id: number; readonly via: NodeId; readonly batch: Batch }
  | ({ readonly kind: 'gossip-copy' } & Broadcast);

export interface BroadcastLimits {
  /** A larger cluster gossips, because each member would need two sockets for every other one. */
  readonly membersMax: number;
  /** How many broadcasts are kept for members that are behind, or not known yet. */
  readonly keptMax: number;
  readonly keptMs: number;
  /** New broadcasts wait while most members are this far behind. */
  readonly aheadMax: number;
}

export const broadcastLimits: BroadcastLimits = { membersMax: 256, keptMax: 32_768, keptMs: 60_000, aheadMax: 4_096 };

const batchBytesMax = 65_536;
/** Room in a frame for the headers of the request and the batch. */
const headersBytes = 1_024;
/** The pause between two rounds, for each member. A higher rate makes batches larger instead of more frequent. */
const roundMsPerMember = 0.25;
/** The news of a join reaches all members within this many intervals of gossip. */
const joinGossips = 10;

/** One process of another member. */
interface Peer {
  readonly name: NodeId;
  readonly generation: number;
  readonly knownSince: Instant;
  /** Unknown until the first receipt. */
  takes: 'unknown' | 'batches' | 'gossip';
  /** Nothing before this sequence number is owed to it. Invariant: next <= log.end. */
  next: number;
  /** When the first direct batch since its last direct receipt was sent. */
  silentSince: Instant | undefined;
  /** The member that last relayed to it with success. */
  relay: Peer | undefined;
  readonly direct: Route;
  readonly relayed: Route;
}

/** A way to a peer. It carries one batch at a time. */
interface Route {
  isBusy: boolean;
  failures: number;
  retryAt: Instant;
}

interface SentBatch {
  readonly peer: Peer;
  readonly via: Peer;
  readonly at: Instant;
  /** The peer's cursor after this batch. Undefined for the empty batch that asks when it joined. */
  readonly end: number | undefined;
}

type Membership = Pick<SwimCore, 'phase' | 'options' | 'self' | 'stats'>;

/**
 * Sends the broadcasts of this node to each member over its kept connection. They are appended to one log, and every
 * member follows that log at its own speed, from the moment at which it joined.
 *
 * A member that is silent for a probe period also gets its batches through a relay, because SWIM keeps a member alive
 * that only others can reach. A member that takes no batches gets copies by gossip, which all others ignore.
 */
export class BroadcastCore implements Core<BroadcastCoreEvent, BroadcastEffect> {
  readonly #membership: Membership;
  readonly #random: Random;
  readonly #limits: BroadcastLimits;
  readonly #session: number;
  readonly #log = new BroadcastLog();
  /** Includes the dead, which may only be cut off. */
  readonly #peers = new Map<NodeId, Peer>();
  readonly #reachable = new Set<Peer>();
  readonly #sent = new Map<number, SentBatch>();
  readonly #deadlines = new Deadlines<Peer | 'expiry'>();
  /** The end of the log at the last round. Later broadcasts cause no batch before the next round. */
  #released = 0;
  #roundAt = instant(0);
  #nextId = 1;
  #effects: BroadcastEffect[] = [];

  constructor(membership: Membership, random: Random, limits: BroadcastLimits = broadcastLimits) {
    this.#membership = membership;
    this.#random = random;
    this.#limits = limits;
    this.#session = random.uint32() * 2 ** 20 + random.below(2 ** 20);
  }

  /** If not, new broadcasts belong to the gossip of `SwimCore`. */
  get isClusterSmall(): boolean {
    return this.#reachable.size < this.#limits.membersMax;
  }

  /** How many broadcasts the slowest reachable member has not acknowledged. */
  get queued(): number {
    let slowest = this.#log.end;
    for (const { next } of this.#reachable) slowest = Math.min(slowest, next);
    return this.#log.end - Math.max(slowest, this.#log.first);
  }

  /** The faster half of the responsive members sets the pace. Other members do so only if none is responsive. */
  hasRoom(now: Instant): boolean {
    const { first, end } = this.#log;
    const { aheadMax } = this.#limits;
    if (end - first < aheadMax) return true;
    const all = [...this.#reachable];
    const responsive = all.filter((peer) => this.#isResponsive(peer, now));
    const pacers = responsive.length > 0 ? responsive : all;
    return 2 * pacers.filter(({ next }) => end - next < aheadMax).length >= pacers.length;
  }

  handle(event: BroadcastCoreEvent | Wake, now: Instant): readonly BroadcastEffect[] {
    this.#log.trim(this.#limits.keptMax, this.#limits.keptMs, now);
    this.#absorb(event, now);
    if (this.#released < this.#log.end && this.#roundAt <= now) this.#startRound(now);
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  nextWake(): Instant | undefined {
    return earliest(this.#deadlines.next, this.#released < this.#log.end ? this.#roundAt : undefined);
  }

  #absorb(event: BroadcastCoreEvent | Wake, now: Instant): void {
    switch (event.kind) {
      case 'broadcast':
        this.#log.append(event, now);
        return this.#deadlines.set('expiry', plusMs(now, this.#limits.keptMs + 1));
      case 'batch-finished':
        return this.#finish(event.id, event.receipt, now);
      case 'member-changed':
        return this.#memberChanged(event.member, event.isForgotten, now);
      case 'stopped':
        return this.#stop(now);
      case 'wake':
        return this.#wake(now);
      default:
        return unreachable(event);
    }
  }

  #startRound(now: Instant): void {
    this.#released = this.#log.end;
    this.#roundAt = plusMs(now, roundMsPerMember * this.#reachable.size);
    for (const peer of this.#reachable) this.#proceed(peer, now);
  }

  #wake(now: Instant): void {
    let room: number | undefined;
    for (const due of this.#deadlines.due(now)) {
      if (due === 'expiry') continue;
      if (due.takes === 'gossip') {
        room ??= this.#membership.options.broadcastsMax - this.#membership.stats().broadcastsQueued;
        room -= this.#copyToGossip(due, room, now);
      } else this.#proceed(due, now);
    }
  }

  #memberChanged(member: Member, isForgotten: boolean, now: Instant): void {
    const known = this.#peers.get(member.id);
    if (known) {
      this.#reachable.delete(known);
      this.#deadlines.delete(known);
    }
    if (isForgotten || member.state === 'left') return void this.#peers.delete(member.id);
    if (!isReachable(member)) return;
    // A member that is new to this node may have joined long ago, and must then learn what it has missed.
    const next = this.isClusterSmall ? 0 : this.#log.first;
    const peer = known?.generation === member.generation ? known : newPeer(member, next, now);
    this.#peers.set(peer.name, peer);
    this.#reachable.add(peer);
    this.#proceed(peer, now);
  }

  /** The cursors stay, so that after another join each member learns whether it has missed something. */
  #stop(now: Instant): void {
    this.#log.trim(0, 0, now);
    this.#released = this.#log.end;
    this.#deadlines.clear();
  }

  /** Sends the peer's next batch on each route that is free and due. */
  #proceed(peer: Peer, now: Instant): void {
    const { phase, options } = this.#membership;
    if (phase !== 'joined' || peer.next >= this.#released || !this.#reachable.has(peer))
      return this.#deadlines.delete(peer);
    // Only a wake copies, because the room in the gossip queue must be read once for all peers.
    if (peer.takes === 'gossip') return this.#deadlines.set(peer, now);
    const { direct, relayed } = peer;
    if (!direct.isBusy && direct.retryAt <= now) this.#send(peer, peer, now);
    if (peer.silentSince === undefined) {
      peer.silentSince = now;
      relayed.retryAt = plusMs(now, options.periodMs);
    }
    if (!relayed.isBusy && relayed.retryAt <= now) this.#sendByRelay(peer, now);
    const at = earliest(direct.isBusy ? undefined : direct.retryAt, relayed.isBusy ? undefined : relayed.retryAt);
    if (at !== undefined) this.#deadlines.set(peer, at);
  }

  #sendByRelay(peer: Peer, now: Instant): void {
    const relays = [...this.#reachable].filter((other) => other !== peer && this.#isResponsive(other, now));
    if (relays.length === 0) return this.#backOff(peer.relayed, now);
    this.#send(peer, peer.relay && relays.includes(peer.relay) ? peer.relay : this.#random.pick(relays), now);
  }

  #send(peer: Peer, via: Peer, now: Instant): void {
    const hasCursor = peer.takes === 'batches';
    const first = Math.max(peer.next, this.#log.first);
    const bytesMax = Math.min(batchBytesMax, this.#membership.options.streamBytesMax - headersBytes);
    const batch: Batch = {
      origin: this.#membership.self().id,
      session: this.#session,
      to: peer.name,
      generation: peer.generation,
      first,
      followsGap: hasCursor && peer.next < first,
      broadcasts: hasCursor ? this.#log.read(first, bytesMax) : [],
    };
    const id = this.#nextId++;
    routeOf(peer, via).isBusy = true;
    this.#sent.set(id, { peer, via, at: now, end: hasCursor ? first + batch.broadcasts.length : undefined });
    this.#effects.push({ kind: 'send-batch', id, via: via.name, batch });
  }

  #finish(id: number, receipt: Receipt, now: Instant): void {
    const sent = this.#sent.get(id);
    assert(sent, 'a batch finishes once', { id });
    this.#sent.delete(id);
    const { peer, via } = sent;
    const route = routeOf(peer, via);
    route.isBusy = false;
    if (via !== peer) peer.relay = receipt === 'failed' ? undefined : via;
    if (receipt === 'failed') this.#backOff(route, now);
    else {
      route.failures = 0;
      if (via === peer) peer.silentSince = undefined;
      this.#advance(sent, receipt);
    }
    assert(peer.next <= this.#log.end, 'no cursor is ahead of the log', { next: peer.next });
    this.#proceed(peer, now);
  }

  #advance({ peer, at, end }: SentBatch, receipt: Exclude<Receipt, 'failed'>): void {
    if (receipt === 'gossip-only') {
      const spreadMs = joinGossips * this.#membership.options.gossipMs;
      peer.takes = 'gossip';
      peer.next = Math.max(peer.next, this.#log.cursorSince(spreadMs, peer.knownSince));
    } else if (end !== undefined) peer.next = Math.max(peer.next, end);
    else if (peer.takes === 'unknown') {
      peer.takes = 'batches';
      // The receipt was written after `at`, so this errs towards an earlier join. A thousandth allows for clock drift.
      peer.next = this.#log.cursorSince(1.001 * receipt.joinedAgoMs, at);
    }
  }

  #backOff(route: Route, now: Instant): void {
    const { periodMs } = this.#membership.options;
    route.retryAt = plusMs(now, periodMs * Math.min(1, 2 ** route.failures++ / 16));
  }

  /** Returns the number of copies, which is at most `room`. One copy serves all peers that need it. */
  #copyToGossip(peer: Peer, room: number, now: Instant): number {
    let copies = 0;
    for (peer.next = Math.max(peer.next, this.#log.first); peer.next < this.#log.end; peer.next++) {
      const entry = this.#log.get(peer.next)!;
      if (entry.isCopied) continue;
      if (copies >= room) {
        this.#deadlines.set(peer, plusMs(now, this.#membership.options.gossipMs / 4));
        break;
      }
      copies++;
      entry.isCopied = true;
      this.#effects.push({ kind: 'gossip-copy', topic: entry.topic, bytes: entry.bytes });
    }
    return copies;
  }

  #isResponsive({ takes, silentSince }: Peer, now: Instant): boolean {
    return (
      takes === 'batches' &&
      (silentSince === undefined || msBetween(silentSince, now) < this.#membership.options.periodMs)
    );
  }
}

function newPeer({ id: name, generation }: Member, next: number, now: Instant): Peer {
  return {
    name,
    generation,
    knownSince: now,
    takes: 'unknown',
    next,
    silentSince: undefined,
    relay: undefined,
    direct: { isBusy: false, failures: 0, retryAt: now },
    relayed: { isBusy: false, failures: 0, retryAt: now },
  };
}

function routeOf(peer: Peer, via: Peer): Route {
  return via === peer ? peer.direct : peer.relayed;
}
