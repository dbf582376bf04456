import { plusMs, type Core, type Instant, type Random, type Wake } from '@engram/kernel';
import { isError } from '@engram/kernel/internal/realms';
import type { Outcome } from './contacts.js';
import { Copies, type CopyEffect } from './copies.js';
import { copyMessageOf, encodeCopy, showsOldRelease, type CopyMessage } from './copy-messages.js';
import { DeferredMessages, type TreeMessage } from './deferred-messages.js';
import { DeltaPeers } from './delta-peers.js';
import { EarlyDeltas } from './early-deltas.js';
import { decodeMessage, type Part } from './gossip-messages.js';
import type { GossipEffect, GossipOptions } from './gossip.js';
import type { Peers } from './holders.js';
import { baseOf, earlier, MapComparison } from './map-comparison.js';
import { isMapTree, plainTree, type Change, type MapTree, type RecordId } from './map-trees.js';
import { encodeNotices, noticeOf, readTree, routeOf, type Notice, type Route } from './push-messages.js';
import { PushQueue } from './push-queue.js';
import type { Records } from './records.js';
import { otherTime, type SharedTime } from './shared-time.js';
import { withoutStepMark, withStepMark } from './step-mark.js';

export type MapEvent =
  /** Records were written by this process or have expired, or were read from its disk. */
  | { readonly kind: 'written' | 'loaded'; readonly changes: readonly Change[] }
  /** After the last `loaded`. Without it, the map is open from the start. */
  | { readonly kind: 'opening' }
  /** The result of a `call`. */
  | { readonly kind: 'called'; readonly to: string; readonly number: number; readonly outcome: Outcome }
  | ({ readonly kind: 'peers' } & Peers)
  | { readonly kind: 'received'; readonly from: string; readonly bytes: Uint8Array }
  /** The result of a `push`. */
  | { readonly kind: 'pushed'; readonly to: string; readonly isDelivered: boolean }
  | { readonly kind: 'turn-ended' }
  /** The time of the map has changed, so peers may have records that had expired here. */
  | { readonly kind: 'time-changed' }
  /** Begins the handover, and is the last chance for peers that were down. */
  | { readonly kind: 'closing' };

export type MapEffect =
  | CopyEffect
  /** A message of the comparison, which may be lost. */
  | { readonly kind: 'send'; readonly to: string; readonly bytes: Uint8Array }
  /** Send, and answer with `pushed`. */
  | { readonly kind: 'push'; readonly to: string; readonly bytes: Uint8Array }
  /** Answer with `turn-ended` when the work at hand is done, so that its changes share a push. */
  | { readonly kind: 'await-turn' }
  | { readonly kind: 'merged'; readonly from: string; readonly records: readonly Change[] }
  | { readonly kind: 'equal'; readonly peer: string }
  /** `source` has made the write, or has only passed it on. */
  | { readonly kind: 'stamps-ahead'; readonly source: string; readonly isWriter: boolean; readonly leadMs: number }
  /** Reports with the same `subject` repeat each other, although their reasons differ. */
  | { readonly kind: 'peer-reported'; readonly peer: string; readonly reason: string; readonly subject?: string };

export const otherKindReason = (records: Records): string =>
  `its map of this name has ${records.trees.includes(plainTree) ? 'no merge, and this map has one' : 'a merge, and this map has none'}`;

export const tooOldReason: string =
  'it runs a release before 0.9.0; upgrade all processes to 0.9.0 first, or stop all and start the new release on each';

const skewReason = (aheadMs: number): string =>
  `its clock is at least ${Math.abs(aheadMs)} ms ${aheadMs > 0 ? 'ahead of' : 'behind'} that of this process. The map goes by one time in both, but a process that opens alone has only its own clock; synchronize the clocks`;

const callersMax = 256;
/** A comparison that brings more is a process catching up, and its peers probably have the records. */
const repairsPushedMax = 32;
/** The silence after which an unfinished comparison begins again. */
const followUpMs = 100;
/** While writes go on, comparisons overtake some pushes. Such repairs cause no follow-up for this long after the last one. */
const followUpPauseMs = 5_000;
/** A push with this many records is part of a burst. */
const burstRecordsMin = 256;
/** This long after a burst, a receiver compares with its successor. */
const afterBurstMs = 2_000;
/** A burst is over when no such push has arrived for this long. */
const burstGapMs = 250;
/** A burst holds up comparisons for at most this long, so that endless writes do not prevent repairs. */
const burstMaxMs = 5_000;

/** Keeps a shared map equal to those of its peers: pushes changes at once, and repairs the rest by comparisons. */
export class MapCore implements Core<MapEvent, MapEffect> {
  readonly #self: string;
  readonly #records: Records;
  readonly #comparison: MapComparison;
  readonly #deltaPeers = new DeltaPeers();
  readonly #early = new EarlyDeltas();
  readonly #time: SharedTime | undefined;
  readonly #queue: PushQueue;
  readonly #copies: Copies;
  #listed = new Set<string>();
  #absent: ReadonlySet<string> = new Set();
  #compared: readonly string[] = [];
  /** Processes that list this one, and are not listed here. They get pushes until these fail. */
  readonly #callers = new Set<string>();
  /**
   * Comparisons that overlap bring the same records, and the later one gives up before the maps are equal. So a repair
   * entitles each compared peer to one follow-up.
   */
  #mayFollowUp = new Set<string>();
  readonly #followUps = new Map<string, Instant>();
  #lastFollowUp: { readonly at: Instant; readonly writes: number } | undefined;
  #burst: { readonly since: Instant; readonly until: Instant } | undefined;
  readonly #deferred: DeferredMessages;
  /** The records that comparisons have brought without a pause. */
  #repairs: { readonly count: number; readonly until: Instant } | undefined;
  #awaitsTurn = false;
  #effects: MapEffect[] = [];

  /**
   * @param self The name of this process in the peer lists of others.
   * @param time Is told the clocks of the peers. The driver reads it before each message.
   */
  constructor(self: string, records: Records, random: Random, options: GossipOptions = {}, time?: SharedTime) {
    this.#time = time;
    this.#self = self;
    this.#records = records;
    if (time) time.fileBasis = records.basis;
    this.#comparison = new MapComparison(records, this.#deltaPeers, random, options);
    this.#deferred = new DeferredMessages(this.#comparison);
    this.#queue = new PushQueue(
      self,
      records.trees,
      options.messageBytesMax ?? 60_000,
      ({ tree, key }) => this.#records.textOf(tree, key),
      (peer) => this.#deltaPeers.takesDeltas(peer) === true,
    );
    this.#copies = new Copies({
      self,
      id: `${random.uint32().toString(36)}.${random.uint32().toString(36)}`,
      records,
      comparison: this.#comparison,
      time,
      messageBytesMax: options.messageBytesMax ?? 60_000,
      answerMs: options.answerMs ?? 500,
      mergerOf: (peer) => (tree, key, text) => {
        if (records.trees.includes(tree as MapTree)) this.#tryMerge(peer, tree, key, text, false);
      },
    });
  }

  /** Whether every peer that answers has confirmed every change. */
  get isSettled(): boolean {
    return this.#queue.isSettled;
  }

  /** The listed processes, and those that list this one. */
  get peers(): readonly string[] {
    return [...this.#listed, ...this.#callers];
  }

  /** Whether a peer has turned out to be this map under another address. */
  isSelf(peer: string): boolean {
    return this.#copies.selves.has(peer);
  }

  /** Number of changes that are queued for any peer. */
  get queued(): number {
    return this.#queue.length;
  }

  handle(event: MapEvent | Wake, now: Instant): readonly MapEffect[] {
    this.#effects = [];
    // A lead that no message has caused comes from the file, or from a clock that went back.
    this.#checkStamps(this.#self, false);
    switch (event.kind) {
      case 'loaded':
        for (const change of event.changes) this.#comparison.loaded(change, true);
        break;
      case 'opening':
        this.#copies.open();
        break;
      case 'called':
        this.#copies.called(event, event.outcome, now);
        break;
      case 'written':
        this.#note(event.changes, now);
        for (const change of event.changes) if (isNews(change)) this.#queue.write(change);
        this.#awaitTurn();
        break;
      case 'peers':
        for (const name of event.peers) if (!this.#listed.has(name)) this.#notify(name, ['hello']);
        this.#listed = new Set(event.peers);
        this.#absent = event.absent ?? new Set();
        this.#comparison.absent(this.#absent);
        this.#compared = event.compared;
        this.#copies.setRouteless(event.routeless ?? []);
        this.#queue.setDistant(event.peers.filter((name) => !event.compared.includes(name)));
        for (const name of event.peers) this.#callers.delete(name);
        this.#updateTargets(now);
        if (this.#copies.phase === 'open') this.#compare({ kind: 'peers', peers: event.compared }, now);
        break;
      case 'received':
        this.#received(event.from, event.bytes, now);
        break;
      case 'pushed':
        if (event.isDelivered) {
          if (this.#queue.confirm(event.to)) {
            this.#deltaPeers.setInStep(event.to, false);
            this.#compareWith(event.to, now);
          }
        } else if (this.#queue.fail(event.to, now) && this.#callers.delete(event.to)) this.#updateTargets(now);
        this.#awaitTurn();
        break;
      case 'closing':
        this.#compare({ kind: 'peers', peers: [] }, now);
        this.#copies.close(new Set(this.peers), now);
        this.#queue.close();
        this.#push(now);
        break;
      case 'turn-ended':
        this.#awaitsTurn = false;
        this.#push(now);
        break;
      case 'time-changed':
        this.#compare({ kind: 'hurry' }, now);
        break;
      case 'wake':
        this.#askForRecords(now);
        this.#followUp(now);
        this.#compare(event, now);
        this.#resume(now);
        this.#push(now);
        break;
    }
    for (const peer of this.#time?.takeNews() ?? []) this.#askForTime(peer, 'news', now);
    for (const effect of this.#copies.advance(now)) {
      this.#effects.push(effect);
      if (effect.kind !== 'opened') continue;
      // What only the file had goes to the peers now. A comparison that just hands records over does not reach `equal` by itself.
      this.#mayFollowUp = new Set(this.#compared);
      this.#compare({ kind: 'peers', peers: this.#compared }, now);
    }
    return this.#withStepMarks(this.#effects);
  }

  #withStepMarks(effects: readonly MapEffect[]): readonly MapEffect[] {
    const behind = this.#time?.leftBehind;
    if (!behind?.size) return effects;
    return effects.map((effect) =>
      'bytes' in effect && behind.has(effect.to) ? { ...effect, bytes: withStepMark(effect.bytes) } : effect,
    );
  }

  nextWake(): Instant | undefined {
    let next = earlier(this.#comparison.nextWake(), earlier(this.#queue.nextWake(), this.#early.nextWake()));
    for (const at of this.#followUps.values()) next = earlier(next, at);
    return earlier(next, this.#copies.nextWake());
  }

  #awaitTurn(): void {
    if (!this.#awaitsTurn) this.#effects.push({ kind: 'await-turn' });
    this.#awaitsTurn = true;
  }

  #push(now: Instant): void {
    for (const { to, bytes } of this.#queue.take(now)) this.#effects.push({ kind: 'push', to, bytes });
  }

  #updateTargets(now: Instant): void {
    const targets = new Set(this.peers);
    // A process that only lists this one is no source: it may be the one that waits for this map.
    this.#copies.setPeers(this.#copies.phase === 'opening' ? this.#listed : targets, now);
    const holders = targets.difference(this.#absent);
    this.#queue.setPeers(holders);
    this.#deltaPeers.keepOnly(holders);
    this.#time?.keepOnly(holders);
  }

  #received(from: string, message: Uint8Array, now: Instant): void {
    const all = partsOf(message);
    const unmarked = withoutStepMark(all);
    const hasStepped = unmarked !== undefined;
    const { bytes, parts } = unmarked ?? { bytes: message, parts: all };
    if (this.#queue.heardFrom(from)) this.#awaitTurn();
    const copy = copyMessageOf(parts[0]);
    const offersNoTime = this.#time !== undefined && copy?.kind === 'offer' && copy.clock === undefined;
    if (offersNoTime || showsOldRelease(parts)) {
      this.#effects.push({ kind: 'peer-reported', peer: from, reason: tooOldReason });
      return this.#copies.refuseAsTooOld(from);
    }
    this.#shareTime(from, copy, hasStepped, now);
    this.#mergeFrom(from, hasStepped);
    if (routeOf(parts[0])) return this.#receivedPush(from, parts, now);
    if (!copy && this.#isOfOtherKind(parts))
      return void this.#effects.push({ kind: 'peer-reported', peer: from, reason: otherKindReason(this.#records) });
    if (copy?.kind === 'ask' ? copy.isOpening : !copy && parts[0]?.kind === 'root') this.#calledBy(from, now);
    if (noticeOf(parts[0])) return this.#receivedNotices(from, parts);
    if (copy?.kind === 'walk') return this.#deferOrRespond({ from, bytes, parts, isWalk: true, hasStepped }, now);
    if (copy || this.#copies.phase !== 'open') {
      const response = copy ? this.#copies.received(from, copy, parts, now) : this.#copies.responded(from, parts, now);
      if (response) this.#effects.push({ kind: 'send', to: from, bytes: response });
      return this.#copied(from, copy === undefined, now);
    }
    // A comparison would fetch what the next pushes bring. The process that began it tries again.
    if (this.#burst && now < this.#burst.until && now < plusMs(this.#burst.since, burstMaxMs)) return;
    this.#deferOrRespond({ from, bytes, parts, isWalk: false, hasStepped }, now);
  }

  /** A peer is asked for its clock when it sends something, so a quiet map needs no timer for that. */
  #shareTime(from: string, copy: CopyMessage | undefined, hasStepped: boolean, now: Instant): void {
    const time = this.#time;
    if (!time || this.isSelf(from)) return;
    const isClosing =
      copy?.kind === 'ask' ? !copy.isOpening && !copy.forTime : copy?.kind === 'offer' && copy.phase === 'closing';
    if (isClosing && this.#copies.phase !== 'opening') return time.forget(from);
    if (copy?.kind !== 'offer') {
      const hasNews = copy?.kind === 'ask' && (copy.isOpening || copy.forTime === 'news');
      if (time.asks(from, hasNews, now, hasStepped)) this.#askForTime(from, 'routine', now);
      return;
    }
    if (copy.id === this.#copies.id) return time.forget(from);
    if (!copy.clock || typeof copy.askedAt !== 'number') return;
    const aheadMs = time.heard(from, copy.askedAt, copy.clock, now);
    if (aheadMs === undefined) return;
    this.#effects.push({ kind: 'peer-reported', peer: from, reason: skewReason(aheadMs), subject: 'clock' });
  }

  #mergeFrom(peer: string, hasStepped: boolean): void {
    if (this.#time) this.#records.basis = hasStepped ? otherTime : this.#time.basisOf(peer);
  }

  #askForTime(to: string, forTime: 'routine' | 'news', at: Instant): void {
    if (this.#copies.phase === 'closing') return;
    this.#effects.push({ kind: 'send', to, bytes: encodeCopy({ kind: 'ask', isOpening: false, at, forTime }) });
  }

  #isOfOtherKind([first]: readonly Part[]): boolean {
    const tree = first && baseOf(first.tree);
    return isMapTree(tree) && !this.#records.trees.includes(tree);
  }

  /** Takes what a transfer has merged. Its peers have those records, so they are not passed on. */
  #copied(from: string, isWalked: boolean, now: Instant): void {
    const records = this.#records.takeChanges();
    for (const change of records) this.#comparison.loaded(change, isWalked);
    this.#checkMerges(from);
    if (records.length > 0) this.#effects.push({ kind: 'merged', from, records });
    this.#retryEarly(records, now);
  }

  #deferOrRespond(message: TreeMessage, now: Instant): void {
    if (!this.#deferred.defers(message, now)) this.#respond(message, now);
  }

  #resume(now: Instant): void {
    for (let message = this.#deferred.take(now); message; message = this.#deferred.take(now))
      this.#respond(message, now);
  }

  #respond({ from, bytes, parts, isWalk, hasStepped }: TreeMessage, now: Instant): void {
    this.#mergeFrom(from, hasStepped);
    if (isWalk) this.#perform(this.#comparison.respondToWalk(from, parts, now));
    else this.#receivedComparison(from, bytes, parts, now);
  }

  #receivedComparison(from: string, bytes: Uint8Array, parts: readonly Part[], now: Instant): void {
    const tookDeltas = this.#deltaPeers.takesDeltas(from);
    const { effects, isEqual } = this.#comparison.received(from, bytes, parts, now);
    this.#perform(effects);
    this.#checkMerges(from);
    const records = this.#records.takeChanges();
    if (records.length > 0) this.#repaired(from, records, now);
    // It may have answered roots that were out of date.
    if (tookDeltas !== false && this.#deltaPeers.takesDeltas(from) === false) this.#mayFollowUp.add(from);
    if (isEqual) {
      this.#effects.push({ kind: 'equal', peer: from });
      this.#mayFollowUp.delete(from);
      this.#followUps.delete(from);
    } else if (this.#mayFollowUp.has(from)) this.#followUps.set(from, plusMs(now, followUpMs));
  }

  /** Acts on what the records of a peer have shown about its timestamps, and about the file of this process. */
  #checkMerges(peer: string): void {
    this.#checkStamps(peer, false);
    const key = this.#records.takeRegained?.();
    if (key === undefined) return;
    const reason = `it has writes to ${key} that this process made and its file lacks, so the file seems to be an older copy or to have lost its end. The map takes them back, and goes on with a new actor`;
    this.#effects.push({ kind: 'peer-reported', peer, reason });
  }

  #checkStamps(source: string, isWriter: boolean): void {
    const leadMs = this.#records.takeStampLead?.();
    if (leadMs !== undefined) this.#effects.push({ kind: 'stamps-ahead', source, isWriter, leadMs });
  }

  #followUp(now: Instant): void {
    for (const [name, at] of this.#followUps) {
      if (at > now) continue;
      this.#followUps.delete(name);
      this.#mayFollowUp.delete(name);
      this.#lastFollowUp = { at: now, writes: this.#comparison.writes };
      this.#compareWith(name, now);
    }
  }

  #repaired(from: string, records: readonly Change[], now: Instant): void {
    const last = this.#lastFollowUp;
    const isPaused = last && last.writes < this.#comparison.writes && now < plusMs(last.at, followUpPauseMs);
    if (!isPaused) this.#mayFollowUp = new Set(this.#compared);
    for (const change of records) this.#comparison.changed(change, now);
    this.#effects.push({ kind: 'merged', from, records });
    const news = records.filter(isNews);
    const before = this.#repairs && now < this.#repairs.until ? this.#repairs.count : 0;
    this.#repairs = { count: before + news.length, until: plusMs(now, followUpMs) };
    this.#comparison.repaired(now);
    if (this.#repairs.count > repairsPushedMax) {
      if (before <= repairsPushedMax && !isPaused) this.#compare({ kind: 'hurry' }, now);
    } else {
      this.#queue.passOn(news, from, undefined);
      this.#awaitTurn();
    }
    this.#retryEarly(news, now);
  }

  #notify(to: string, notices: readonly Notice[]): void {
    if (this.#records.hasDeltas) this.#effects.push({ kind: 'send', to, bytes: encodeNotices(notices) });
  }

  #receivedNotices(from: string, parts: readonly Part[]): void {
    this.#deltaPeers.learn(from, true);
    for (const notice of parts.map(noticeOf)) {
      if (typeof notice === 'object' && this.#records.trees.includes(notice.tree)) this.#queue.resend(notice, from);
      if (notice !== 'hello') continue;
      this.#deltaPeers.setInStep(from, false);
      this.#notify(from, ['welcome']);
    }
    this.#awaitTurn();
  }

  #askForRecords(now: Instant): void {
    const due = this.#early.due(now);
    for (const peer of new Set(due.map(({ from }) => from)))
      this.#notify(
        peer,
        due.filter(({ from }) => from === peer),
      );
  }

  #calledBy(name: string, now: Instant): void {
    if (this.#listed.has(name) || this.#callers.has(name)) return;
    if (this.#callers.size === callersMax) this.#callers.delete(this.#callers.values().next().value!);
    this.#callers.add(name);
    this.#updateTargets(now);
  }

  #receivedPush(from: string, parts: readonly Part[], now: Instant): void {
    const isBurst =
      parts.reduce((sum, part) => sum + (part.kind === 'records' ? part.records.length : 0), 0) >= burstRecordsMin;
    if (isBurst) {
      const since = this.#burst && now < this.#burst.until ? this.#burst.since : now;
      this.#burst = { since, until: plusMs(now, burstGapMs) };
      if (this.#deferred.isEmpty) this.#comparison.postponeHashing(now);
      // In case the writer cannot reach it.
      if (this.#queue.successor !== undefined) this.#followUps.set(this.#queue.successor, plusMs(now, afterBurstMs));
    }
    let route!: Route;
    const records: Change[] = [];
    let couldBeDelta = false;
    for (const part of parts) {
      route = routeOf(part) ?? route;
      const { tree, isDelta = false } = readTree(part.tree) ?? {};
      if (part.kind !== 'records' || tree === undefined || !this.#records.trees.includes(tree)) continue;
      for (const [key, json] of part.records)
        if (!this.#merge(from, tree, key, json, isDelta)) this.#early.add({ tree, key, json, from, route }, now);
      this.#checkStamps(from, route.hops === 0);
      for (const change of this.#passOn(from, route, isBurst, now)) {
        records.push(change);
        couldBeDelta ||= !isDelta && change.delta !== undefined;
      }
    }
    this.#checkMerges(from);
    if (couldBeDelta && this.#deltaPeers.takesDeltas(from) !== false) this.#notify(from, ['welcome']);
    if (records.length > 0) this.#effects.push({ kind: 'merged', from, records });
    this.#retryEarly(records, now);
  }

  #retryEarly(changed: readonly RecordId[], now: Instant): void {
    this.#early.retry(changed, now, ({ from, tree, key, json, route }) => {
      if (!this.#merge(from, tree, key, json, true)) return false;
      const records = this.#passOn(from, route, false, now);
      if (records.length > 0) this.#effects.push({ kind: 'merged', from, records });
      return true;
    });
  }

  /** Returns false for a delta that comes too early. */
  #merge(from: string, tree: string, key: string, json: string, isDelta: boolean): boolean {
    return (!isDelta && this.#records.textOf(tree, key) === json) || this.#tryMerge(from, tree, key, json, isDelta);
  }

  #tryMerge(from: string, tree: string, key: string, json: string, isDelta: boolean): boolean {
    try {
      if (isDelta) return this.#records.mergeDelta?.(tree, key, json) ?? true;
      this.#records.mergeText(tree, key, json);
      return true;
    } catch (error) {
      const reason = `its record ${key} was refused: ${isError(error) ? error.message : String(error)}`;
      this.#effects.push({ kind: 'peer-reported', peer: from, reason });
      return true;
    }
  }

  /** Queues what the last merges have changed, and returns it. */
  #passOn(from: string, route: Route, isBurst: boolean, now: Instant): readonly Change[] {
    const changes = this.#records.takeChanges();
    if (changes.length === 0) return changes;
    this.#note(changes, now);
    this.#queue.passOn(changes.filter(isNews), from, route, isBurst);
    this.#awaitTurn();
    return changes;
  }

  #note(changes: readonly Change[], now: Instant): void {
    for (const change of changes) {
      if (isNews(change)) this.#comparison.writes += 1;
      this.#comparison.changed(change, now);
      if (change.delta !== undefined) this.#deltaPeers.sawDelta(change, now);
    }
  }

  /** The comparison begins at once with a peer that is new to it. */
  #compareWith(name: string, now: Instant): void {
    if (!this.#listed.has(name) || this.#copies.phase !== 'open') return;
    const others = this.#compared.filter((other) => other !== name);
    this.#compared = [...others, name];
    this.#compare({ kind: 'peers', peers: others }, now);
    this.#compare({ kind: 'peers', peers: this.#compared }, now);
  }

  #compare(event: Parameters<MapComparison['handle']>[0], now: Instant): void {
    this.#perform(this.#comparison.handle(event, now));
  }

  #perform(effects: readonly GossipEffect[]): void {
    for (const effect of effects)
      if (effect.kind === 'send' || effect.kind === 'peer-reported') this.#effects.push(effect);
  }
}

const isNews = ({ isDropped, isQuiet }: Change): boolean => !isDropped && !isQuiet;

function partsOf(bytes: Uint8Array): readonly Part[] {
  const decoded = decodeMessage(bytes);
  return decoded.kind === 'parts' ? decoded.parts : [];
}
