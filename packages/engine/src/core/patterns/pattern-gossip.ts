import { GossipCore, type GossipEffect, type GossipEvent } from '@engram/gossip/core';
import { instant, plusMs, type Core, type Instant, type Random, type SpaceId, type Wake } from '@engram/kernel';
import type { RecordTable } from './record-table.js';

export type PatternGossipEvent =
  /** The other nodes that can be reached. */
  | { readonly kind: 'peers'; readonly peers: readonly string[] }
  /** A record was changed by something other than an exchange. */
  | { readonly kind: 'changed'; readonly space: SpaceId }
  /** Memories were forgotten. That must not wait for chance, so this node compares its records with every peer now. */
  | { readonly kind: 'forgot' }
  | Extract<GossipEvent, { kind: 'received' }>;

export type PatternGossipEffect = Extract<GossipEffect, { kind: 'send' | 'peer-reported' }>;

/** Must change with the format of the records, and with the way in which patterns are found. */
export const recordFormat = 'patterns-1';
/** With a single one, the slowest of 100 nodes takes too many rounds. */
const peersPerRound = 2;
/** Bytes of records that one message makes this node serialize, and one record more. The exchange goes on for the others. */
const answerBytesMax = 256 * 1024;
/** An exchange about a record that one side does not take would never end. */
const exchangeMs = 5_000;
/** Longer than an exchange, so that `GossipCore` begins none by itself. */
const restMs = 60_000;

/**
 * Spreads the records of a table. In each round a node compares its Merkle root with those of two random peers; `GossipCore`
 * descends where they differ and exchanges those records. A node without records begins nothing.
 */
export class PatternGossip implements Core<PatternGossipEvent, PatternGossipEffect> {
  readonly #records: RecordTable;
  readonly #random: Random;
  readonly #roundMs: number;
  readonly #gossip: GossipCore<unknown>;
  #peers: readonly string[] = [];
  /** The peers of the exchanges in progress, and when each is given up. */
  readonly #partners = new Map<string, Instant>();
  #roundAt = instant(0);
  #bytesLeft = 0;
  /** The key whose fingerprint is about to be computed. */
  #indexed: string | undefined;

  constructor(records: RecordTable, random: Random, roundMs = 5_000) {
    this.#records = records;
    this.#random = random;
    this.#roundMs = roundMs;
    const merge = (_: string, key: string, record: unknown): unknown => {
      records.merge(key, record);
      this.#indexed = key;
      return records.get(key as SpaceId);
    };
    const timing = { intervalMs: restMs, quietMaxMs: restMs };
    this.#gossip = new GossipCore(
      [recordFormat],
      { get: (_, key) => this.#json(key), merge },
      random.fork('tree'),
      timing,
    );
  }

  /** Equal tables have equal roots. */
  get root(): string {
    return this.#gossip.root(recordFormat)!;
  }

  handle(event: PatternGossipEvent | Wake, now: Instant): readonly PatternGossipEffect[] {
    const effects = [...this.#handle(event, now)];
    if (this.#hasRounds && now >= this.#roundAt) {
      this.#roundAt = plusMs(now, this.#roundMs * (0.9 + 0.1 * this.#random.float()));
      effects.push(...this.#begin(this.#random.shuffle(this.#peers).slice(0, peersPerRound), now));
    }
    return effects;
  }

  nextWake(): Instant | undefined {
    const retryAt = this.#gossip.nextWake();
    if (!this.#hasRounds) return this.#partners.size > 0 ? retryAt : undefined;
    return retryAt !== undefined && retryAt < this.#roundAt ? retryAt : this.#roundAt;
  }

  get #hasRounds(): boolean {
    return this.#records.size > 0 && this.#peers.length > 0;
  }

  #handle(event: PatternGossipEvent | Wake, now: Instant): readonly PatternGossipEffect[] {
    switch (event.kind) {
      case 'peers': {
        const before = new Set(this.#peers);
        this.#peers = event.peers;
        // A node that has joined or is back has most likely missed something.
        const met = this.#peers.filter((peer) => !before.has(peer));
        if (met.length === 0 || !this.#hasRounds) return [];
        return this.#begin(this.#random.shuffle(met).slice(0, peersPerRound), now);
      }
      case 'changed':
        this.#indexed = event.space;
        return this.#pass({ kind: 'changed', tree: recordFormat, key: event.space }, now);
      case 'forgot':
        return this.#begin(this.#peers, now);
      case 'received':
      case 'wake': {
        const isOver = [...this.#partners.values()].some((endsAt) => endsAt <= now);
        const effects = isOver ? this.#keep((peer) => this.#partners.get(peer)! > now, now) : [];
        return [...effects, ...this.#pass(event, now)];
      }
    }
  }

  /** `GossipCore` begins an exchange with each peer that is new to it, and repeats it until the roots are equal or it gives up. */
  #begin(peers: readonly string[], now: Instant): readonly PatternGossipEffect[] {
    const effects = this.#keep((peer) => !peers.includes(peer) && this.#peers.includes(peer), now);
    for (const peer of peers) this.#partners.set(peer, plusMs(now, exchangeMs));
    return [...effects, ...this.#pass({ kind: 'peers', peers: [...this.#partners.keys()] }, now)];
  }

  #keep(isKept: (peer: string) => boolean, now: Instant): readonly PatternGossipEffect[] {
    for (const peer of this.#partners.keys()) if (!isKept(peer)) this.#partners.delete(peer);
    return this.#pass({ kind: 'peers', peers: [...this.#partners.keys()] }, now);
  }

  #pass(event: GossipEvent | Wake, now: Instant): readonly PatternGossipEffect[] {
    this.#bytesLeft = answerBytesMax;
    const effects = this.#gossip.handle(event, now);
    const passed = effects.filter((effect) => effect.kind === 'send' || effect.kind === 'peer-reported');
    const done = effects.flatMap((effect) => (effect.kind === 'equal' ? [effect.peer] : []));
    return done.length === 0 ? passed : [...passed, ...this.#keep((peer) => !done.includes(peer), now)];
  }

  #json(key: string): unknown {
    const space = key as SpaceId;
    if (key === this.#indexed) this.#indexed = undefined;
    else if (this.#bytesLeft <= 0) return undefined;
    else this.#bytesLeft -= this.#records.bytesOf(space);
    return this.#records.get(space)?.toJSON();
  }
}
