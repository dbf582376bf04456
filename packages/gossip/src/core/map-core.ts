import { canonicalJson, plusMs, type Core, type Instant, type Random, type Wake } from '@engram/kernel';
import { isError } from '@engram/kernel/internal/realms';
import { decodeMessage, encodePart, type Part } from './gossip-messages.js';
import { GossipCore, type GossipEffect, type GossipEvent, type GossipOptions, type GossipRecords } from './gossip.js';
import { isMapTree, mapTrees } from './map-records.js';
import { routeOf, type Route } from './push-messages.js';
import { PushQueue, recordsPerPushMax, type RecordId } from './push-queue.js';

export type MapEvent =
  /** A record was written by this process, or read from its disk. */
  | ({ readonly kind: 'written' | 'loaded' } & RecordId)
  /** Changes are pushed to all `peers`. `compared` are those of them with which this process begins comparisons. */
  | { readonly kind: 'peers'; readonly peers: readonly string[]; readonly compared: readonly string[] }
  | { readonly kind: 'received'; readonly from: string; readonly bytes: Uint8Array }
  /** The result of a `push`. */
  | { readonly kind: 'pushed'; readonly to: string; readonly isDelivered: boolean }
  | { readonly kind: 'turn-ended' }
  /** The last chance for peers that were down. */
  | { readonly kind: 'closing' };

export type MapEffect =
  /** A message of the comparison, which may be lost. */
  | { readonly kind: 'send'; readonly to: string; readonly bytes: Uint8Array }
  /** Send, and answer with `pushed`. */
  | { readonly kind: 'push'; readonly to: string; readonly bytes: Uint8Array }
  /** Answer with `turn-ended` when the work at hand is done, so that its changes share a push. */
  | { readonly kind: 'await-turn' }
  | { readonly kind: 'merged'; readonly from: string; readonly records: readonly RecordId[] }
  | { readonly kind: 'equal'; readonly peer: string }
  | { readonly kind: 'peer-reported'; readonly peer: string; readonly reason: string };

const callersMax = 256;
/** A comparison that brings more is a process catching up, and its peers probably have the records. */
const repairsPushedMax = 32;
/** The silence after which an unfinished comparison begins again. */
const followUpMs = 100;
/** Bounds the turn that handles a message of a comparison: a few hundred small records. */
const comparisonBytesMax = 8_000;
/** A burst is over when no full push has arrived for this long. */
const burstGapMs = 250;
/** A burst holds up comparisons for at most this long, so that endless writes do not prevent repairs. */
const burstMaxMs = 5_000;

/** Keeps a shared map equal to those of its peers: pushes changes at once, and repairs the rest by comparisons. */
export class MapCore implements Core<MapEvent, MapEffect> {
  readonly #records: GossipRecords<unknown>;
  readonly #comparison: GossipCore<unknown>;
  readonly #queue: PushQueue;
  #listed = new Set<string>();
  #compared: readonly string[] = [];
  /** Processes that list this one, and are not listed here. They get pushes until these fail. */
  readonly #callers = new Set<string>();
  /**
   * Comparisons that overlap bring the same records, and the later one gives up before the maps are equal. So a repair
   * entitles each compared peer to one follow-up.
   */
  #mayFollowUp = new Set<string>();
  readonly #followUps = new Map<string, Instant>();
  #burst: { readonly since: Instant; readonly until: Instant } | undefined;
  #awaitsTurn = false;
  #effects: MapEffect[] = [];

  /** @param self The name of this process in the peer lists of others. */
  constructor(self: string, records: GossipRecords<unknown>, random: Random, options: GossipOptions = {}) {
    this.#records = records;
    this.#comparison = new GossipCore(mapTrees, records, random, {
      ...options,
      messageBytesMax: Math.min(options.messageBytesMax ?? Infinity, comparisonBytesMax),
    });
    this.#queue = new PushQueue(self, options.messageBytesMax ?? 60_000, ({ tree, key }) =>
      encodePart({ kind: 'records', tree, records: [[key, canonicalJson(records.get(tree, key))]], wanted: [] }),
    );
  }

  /** Whether every peer that answers has confirmed every change. */
  get isSettled(): boolean {
    return this.#queue.isSettled;
  }

  /** Number of changes that are queued for any peer. */
  get queued(): number {
    return this.#queue.length;
  }

  handle(event: MapEvent | Wake, now: Instant): readonly MapEffect[] {
    this.#effects = [];
    switch (event.kind) {
      case 'written':
      case 'loaded':
        this.#compare({ kind: 'changed', tree: event.tree, key: event.key }, now);
        if (event.kind === 'loaded') break;
        this.#queue.write(event);
        this.#awaitTurn();
        break;
      case 'peers':
        this.#listed = new Set(event.peers);
        this.#compared = event.compared;
        for (const name of event.peers) this.#callers.delete(name);
        this.#updateTargets();
        this.#compare({ kind: 'peers', peers: event.compared }, now);
        break;
      case 'received':
        this.#received(event.from, event.bytes, now);
        break;
      case 'pushed':
        if (event.isDelivered) {
          if (this.#queue.confirm(event.to)) this.#compareWith(event.to, now);
        } else if (this.#queue.fail(event.to, now) && this.#callers.delete(event.to)) this.#updateTargets();
        this.#awaitTurn();
        break;
      case 'closing':
        this.#queue.retryNow();
        this.#push(now);
        break;
      case 'turn-ended':
        this.#awaitsTurn = false;
        this.#push(now);
        break;
      case 'wake':
        this.#followUp(now);
        this.#compare(event, now);
        this.#push(now);
        break;
    }
    return this.#effects;
  }

  nextWake(): Instant | undefined {
    let next = this.#comparison.nextWake();
    for (const at of [this.#queue.nextWake(), ...this.#followUps.values()])
      if (at !== undefined && (next === undefined || at < next)) next = at;
    return next;
  }

  #awaitTurn(): void {
    if (!this.#awaitsTurn) this.#effects.push({ kind: 'await-turn' });
    this.#awaitsTurn = true;
  }

  #push(now: Instant): void {
    for (const { to, bytes } of this.#queue.take(now)) this.#effects.push({ kind: 'push', to, bytes });
  }

  #updateTargets(): void {
    this.#queue.setPeers(new Set([...this.#listed, ...this.#callers]));
  }

  #received(from: string, bytes: Uint8Array, now: Instant): void {
    const decoded = decodeMessage(bytes);
    const parts = decoded.kind === 'parts' ? decoded.parts : [];
    if (this.#queue.heardFrom(from)) this.#awaitTurn();
    if (routeOf(parts[0])) return this.#receivedPush(from, parts, now);
    if (parts[0]?.kind === 'root') this.#calledBy(from);
    // A comparison would fetch what the next pushes bring. The process that began it tries again.
    if (this.#burst && now < this.#burst.until && now < plusMs(this.#burst.since, burstMaxMs)) return;

    const effects = this.#compare({ kind: 'received', from, bytes }, now);
    const records = effects.flatMap((effect) =>
      effect.kind === 'merged' ? effect.keys.map((key) => ({ tree: effect.tree, key })) : [],
    );
    if (records.length > 0) this.#repaired(from, records, now);
    if (parts.length > 0 && effects.filter(({ kind }) => kind === 'equal').length === parts.length) {
      this.#effects.push({ kind: 'equal', peer: from });
      this.#mayFollowUp.delete(from);
      this.#followUps.delete(from);
    } else if (this.#mayFollowUp.has(from)) this.#followUps.set(from, plusMs(now, followUpMs));
  }

  #followUp(now: Instant): void {
    for (const [name, at] of this.#followUps) {
      if (at > now) continue;
      this.#followUps.delete(name);
      this.#mayFollowUp.delete(name);
      this.#compareWith(name, now);
    }
  }

  #repaired(from: string, records: readonly RecordId[], now: Instant): void {
    this.#mayFollowUp = new Set(this.#compared);
    this.#effects.push({ kind: 'merged', from, records });
    if (records.length > repairsPushedMax) return void this.#compare({ kind: 'hurry' }, now);
    this.#queue.passOn(records, from, undefined);
    this.#awaitTurn();
  }

  #calledBy(name: string): void {
    if (this.#listed.has(name) || this.#callers.has(name)) return;
    if (this.#callers.size === callersMax) this.#callers.delete(this.#callers.values().next().value!);
    this.#callers.add(name);
    this.#updateTargets();
  }

  #receivedPush(from: string, parts: readonly Part[], now: Instant): void {
    if (parts.length > recordsPerPushMax) {
      const since = this.#burst && now < this.#burst.until ? this.#burst.since : now;
      this.#burst = { since, until: plusMs(now, burstGapMs) };
    }
    const groups: { readonly route: Route; readonly news: RecordId[] }[] = [];
    for (const part of parts) {
      const route = routeOf(part);
      if (route) groups.push({ route, news: [] });
      else if (part.kind === 'records' && isMapTree(part.tree))
        for (const [key, json] of part.records)
          if (this.#merge(from, part.tree, key, json, now)) groups.at(-1)!.news.push({ tree: part.tree, key });
    }
    const records = groups.flatMap(({ news }) => news);
    if (records.length === 0) return;
    this.#effects.push({ kind: 'merged', from, records });
    for (const { route, news } of groups) this.#queue.passOn(news, from, route);
    this.#awaitTurn();
  }

  /** Returns whether the record has changed. */
  #merge(from: string, tree: string, key: string, json: string, now: Instant): boolean {
    const before = canonicalJson(this.#records.get(tree, key));
    if (before === json) return false;
    try {
      if (canonicalJson(this.#records.merge(tree, key, JSON.parse(json))) === before) return false;
    } catch (error) {
      const reason = `its record ${key} was refused: ${isError(error) ? error.message : String(error)}`;
      this.#effects.push({ kind: 'peer-reported', peer: from, reason });
      return false;
    }
    this.#compare({ kind: 'changed', tree, key }, now);
    return true;
  }

  /** The comparison begins at once with a peer that is new to it. */
  #compareWith(name: string, now: Instant): void {
    if (!this.#listed.has(name)) return;
    const others = this.#compared.filter((other) => other !== name);
    this.#compared = [...others, name];
    this.#compare({ kind: 'peers', peers: others }, now);
    this.#compare({ kind: 'peers', peers: this.#compared }, now);
  }

  #compare(event: GossipEvent | Wake, now: Instant): readonly GossipEffect[] {
    const effects = this.#comparison.handle(event, now);
    for (const effect of effects)
      if (effect.kind === 'send' || effect.kind === 'peer-reported') this.#effects.push(effect);
    return effects;
  }
}

/**
 * The peers at the distances 1, 2, 4 … after this process, by name. If all know each other, these few connect them, and a
 * new process is not sent the whole map by everybody.
 */
export function neighboursOf(self: string, peers: readonly string[]): readonly string[] {
  const ring = [...peers, self].sort();
  const neighbours: string[] = [];
  for (let distance = 1; distance < ring.length; distance *= 2)
    neighbours.push(ring[(ring.indexOf(self) + distance) % ring.length]!);
  return neighbours;
}
