import { plusMs, type Core, type EngramError, type Instant, type Random, type Wake } from '@engram/kernel';
import { isError } from '@engram/kernel/internal/realms';
import { ClockExchange } from './clock-exchange.js';
import type { Outcome } from './contacts.js';
import { Copies, type CopyEffect } from './copies.js';
import { DeferredMessages, type TreeMessage } from './deferred-messages.js';
import { DeltaPeers } from './delta-peers.js';
import { EarlyDeltas } from './early-deltas.js';
import type { Part } from './gossip-messages.js';
import type { GossipEffect, GossipOptions } from './gossip.js';
import type { Peers } from './holders.js';
import { baseOf, earlier, MapComparison } from './map-comparison.js';
import {
  encodeMapMessage,
  messageBytesMax,
  withStepMark,
  type Batch,
  type MapMessage,
  type Notice,
} from './map-messages.js';
import { isMapTree, plainTree, readTree, type Change, type MapTree, type RecordId } from './map-trees.js';
import { PushQueue } from './push-queue.js';
import type { Records } from './records.js';
import type { Route } from './routes.js';
import { otherTime, type SharedTime } from './shared-time.js';

export type MapEvent =
  /** Records were written by this process or have expired, or were read from its disk. */
  | { readonly kind: 'written' | 'loaded'; readonly changes: readonly Change[] }
  /** After the last `loaded`. Without it, the map is open from the start. */
  | { readonly kind: 'opening' }
  /** The result of a `call`. */
  | { readonly kind: 'called'; readonly to: string; readonly number: number; readonly outcome: Outcome }
  | ({ readonly kind: 'peers' } & Peers)
  | { readonly kind: 'received'; readonly from: string; readonly message: MapMessage; readonly hasStepped: boolean }
  /** The peer runs a release with which this one cannot work. */
  | { readonly kind: 'refused'; readonly peer: string; readonly refusal: EngramError }
  /** The result of a `push`. With `isAnswered`, the peer has taken it unless it has sent `declined` meanwhile. */
  | { readonly kind: 'pushed'; readonly to: string; readonly isDelivered: boolean; readonly isAnswered?: boolean }
  /** Whether a caller waits until a peer has the writes of this process. */
  | { readonly kind: 'awaited'; readonly isAwaited: boolean }
  | { readonly kind: 'turn-ended' }
  /** The time of the map has changed, so peers may have records that had expired here. */
  | { readonly kind: 'time-changed' }
  /** Begins the handover, and is the last chance for peers that were down. */
  | { readonly kind: 'closing' };

export type MapEffect =
  | Exclude<CopyEffect, { kind: 'confirmed' }>
  /** What became of the push that was just received. With `isLasting`, the same records would be declined again. */
  | { readonly kind: 'push-taken' }
  | { readonly kind: 'push-declined'; readonly isLasting: boolean }
  /** `replicatedUpTo` has risen while it is awaited. */
  | { readonly kind: 'replicated' }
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
  readonly #clocks: ClockExchange | undefined;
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
  #isAwaited = false;
  /** The number of records that merges have refused. */
  #refusals = 0;
  #effects: MapEffect[] = [];

  /**
   * @param self The name of this process in the peer lists of others.
   * @param time Is told the clocks of the peers. The driver reads it before each message.
   */
  constructor(self: string, records: Records, random: Random, options: GossipOptions = {}, time?: SharedTime) {
    // Whatever the option says, each peer must take a full message.
    const bytesMax = Math.min(options.messageBytesMax ?? 60_000, messageBytesMax / 2);
    this.#time = time;
    this.#self = self;
    this.#records = records;
    if (time) time.fileBasis = records.basis;
    this.#comparison = new MapComparison(records, this.#deltaPeers, random, options);
    this.#deferred = new DeferredMessages(this.#comparison);
    this.#queue = new PushQueue(
      self,
      records.trees,
      bytesMax,
      ({ tree, key }) => this.#records.textOf(tree, key),
      (peer) => this.#deltaPeers.takesDeltas(peer) === true,
    );
    this.#copies = new Copies({
      self,
      id: `${random.uint32().toString(36)}.${random.uint32().toString(36)}`,
      records,
      comparison: this.#comparison,
      time,
      messageBytesMax: bytesMax,
      answerMs: options.answerMs ?? 500,
      mergerOf: (peer) => (tree, key, text) => {
        if (records.trees.includes(tree as MapTree)) this.#tryMerge(peer, tree, key, text, false);
      },
    });
    this.#clocks = time && new ClockExchange(time, this.#copies);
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

  /** The position after the last write of this process. */
  get writtenUpTo(): number {
    return this.#queue.writtenUpTo;
  }

  /** Each write before this position has reached a peer. */
  get replicatedUpTo(): number {
    return this.#queue.unconfirmedFrom;
  }

  /** Number of changes that are queued for any peer. */
  get queued(): number {
    return this.#queue.length;
  }

  handle(event: MapEvent | Wake, now: Instant): readonly MapEffect[] {
    this.#effects = [];
    const { replicatedUpTo } = this;
    // A lead that no message has caused comes from the file, or from a clock that went back.
    this.#checkStamps(this.#self, false);
    switch (event.kind) {
      case 'loaded':
        for (const change of event.changes) this.#comparison.loaded(change, true);
        if (event.changes.length > 0) this.#queue.loaded();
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
        this.#received(event.from, event.message, event.hasStepped, now);
        break;
      case 'refused':
        this.#copies.refuse(event.peer, event.refusal);
        break;
      case 'awaited':
        this.#isAwaited = event.isAwaited;
        break;
      case 'pushed':
        if (event.isDelivered) {
          if (this.#queue.confirm(event.to, event.isAnswered)) {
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
    if (this.#clocks) this.#effects.push(...this.#clocks.takeNews(now));
    this.#advanceCopies(now);
    this.#seekConfirmation(now);
    if (this.#isAwaited && this.replicatedUpTo > replicatedUpTo) this.#effects.push({ kind: 'replicated' });
    return this.#withStepMarks(this.#effects);
  }

  #advanceCopies(now: Instant): void {
    for (const effect of this.#copies.advance(now)) {
      if (effect.kind === 'confirmed') this.#queue.confirmUpTo(effect.upTo);
      else this.#effects.push(effect);
      if (effect.kind === 'handed-over' && effect.heir !== undefined) this.#queue.confirmUpTo(Infinity);
      if (effect.kind !== 'opened') continue;
      // What only the file had goes to the peers now. A comparison that just hands records over does not reach `equal` by itself.
      this.#mayFollowUp = new Set(this.#compared);
      this.#compare({ kind: 'peers', peers: this.#compared }, now);
    }
  }

  /** Pushes confirm writes. If each peer has missed one of them, a walk finds out what that peer lacks. */
  #seekConfirmation(now: Instant): void {
    if (!this.#isAwaited || this.replicatedUpTo === Infinity) return this.#copies.stopConfirming();
    this.#queue.awaitConfirmation();
    if (!this.#queue.needsWalk) return;
    this.#copies.confirm(this.writtenUpTo, () => new Set(this.peers).difference(this.#absent), now);
    this.#advanceCopies(now);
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
    const holders = targets.difference(this.#absent);
    // A process that only lists this one is no source: it may be the one that waits for this map.
    const contacts = { opening: this.#listed, open: holders, closing: targets };
    this.#copies.setPeers(contacts[this.#copies.phase], now);
    this.#queue.setPeers(holders);
    this.#deltaPeers.keepOnly(holders);
    this.#time?.keepOnly(holders);
  }

  #received(from: string, message: MapMessage, hasStepped: boolean, now: Instant): void {
    if (this.#queue.heardFrom(from)) this.#awaitTurn();
    if (this.#clocks) this.#effects.push(...this.#clocks.received(from, message, hasStepped, now));
    this.#mergeFrom(from, hasStepped);
    switch (message.kind) {
      case 'push':
        return this.#receivedPush(from, message.batches, now);
      case 'declined':
        this.#queue.decline(from);
        if (message.isLasting) this.#copies.declined(from);
        return;
      case 'notices':
        this.#calledBy(from, now);
        return this.#receivedNotices(from, message.notices);
      case 'walk':
        return this.#deferOrRespond({ from, parts: message.parts, isWalk: true, hasStepped }, now);
      case 'compare':
        return this.#receivedParts(from, message.parts, hasStepped, now);
      case 'ask':
        if (message.isOpening) this.#calledBy(from, now);
        return this.#receivedCopy(from, message, now);
      case 'offer':
        if (this.#copies.phase === 'open') this.#checkKind(from, message.tree);
        return this.#receivedCopy(from, message, now);
      case 'read':
      case 'page':
        return this.#receivedCopy(from, message, now);
      case 'versions':
    }
  }

  #receivedParts(from: string, parts: readonly Part[], hasStepped: boolean, now: Instant): void {
    const [first] = parts;
    if (!first || !this.#checkKind(from, baseOf(first.tree))) return;
    if (first.kind === 'root') this.#calledBy(from, now);
    if (this.#copies.phase !== 'open') return this.#receivedCopy(from, { kind: 'compare', parts }, now);
    // A walk that confirms writes takes any description of the peer's trees, and merges nothing.
    this.#copies.received(from, { kind: 'compare', parts }, now);
    // A comparison would fetch what the next pushes bring. The process that began it tries again.
    if (this.#burst && now < this.#burst.until && now < plusMs(this.#burst.since, burstMaxMs)) return;
    this.#deferOrRespond({ from, parts, isWalk: false, hasStepped }, now);
  }

  #mergeFrom(peer: string, hasStepped: boolean): void {
    if (this.#time) this.#records.basis = hasStepped ? otherTime : this.#time.basisOf(peer);
  }

  /** Returns false, and reports the peer, if the tree belongs to the other kind of map. */
  #checkKind(peer: string, tree: string): boolean {
    if (!isMapTree(tree) || this.#records.trees.includes(tree)) return true;
    this.#effects.push({ kind: 'peer-reported', peer, reason: otherKindReason(this.#records) });
    return false;
  }

  /** The peers have the records that a transfer merges, so these are not passed on. */
  #receivedCopy(from: string, message: MapMessage, now: Instant): void {
    const response = this.#copies.received(from, message, now);
    if (response) this.#effects.push({ kind: 'send', to: from, bytes: response });
    const records = this.#records.takeChanges();
    for (const change of records) this.#comparison.loaded(change, message.kind === 'compare');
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

  #respond({ from, parts, isWalk, hasStepped }: TreeMessage, now: Instant): void {
    this.#mergeFrom(from, hasStepped);
    if (isWalk) this.#perform(this.#comparison.respondToWalk(from, parts, now));
    else this.#receivedComparison(from, parts, now);
  }

  #receivedComparison(from: string, parts: readonly Part[], now: Instant): void {
    const tookDeltas = this.#deltaPeers.takesDeltas(from);
    const { effects, isEqual } = this.#comparison.received(from, parts, now);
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
    if (!this.#records.hasDeltas) return;
    this.#effects.push({ kind: 'send', to, bytes: encodeMapMessage({ kind: 'notices', notices }) });
  }

  #receivedNotices(from: string, notices: readonly Notice[]): void {
    this.#deltaPeers.learn(from, true);
    for (const notice of notices) {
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

  #receivedPush(from: string, batches: readonly Batch[], now: Instant): void {
    const parts = batches.flatMap((batch) => batch.parts);
    const isBurst =
      parts.reduce((sum, part) => sum + (part.kind === 'records' ? part.records.length : 0), 0) >= burstRecordsMin;
    if (isBurst) {
      const since = this.#burst && now < this.#burst.until ? this.#burst.since : now;
      this.#burst = { since, until: plusMs(now, burstGapMs) };
      if (this.#deferred.isEmpty) this.#comparison.postponeHashing(now);
      // In case the writer cannot reach it.
      if (this.#queue.successor !== undefined) this.#followUps.set(this.#queue.successor, plusMs(now, afterBurstMs));
    }
    const records: Change[] = [];
    const refusals = this.#refusals;
    let couldBeDelta = false;
    let hasEarlyDelta = false;
    for (const { route, parts: partsOfBatch } of batches)
      for (const part of partsOfBatch) {
        if (part.kind !== 'records') continue;
        const { tree, isDelta = false } = readTree(part.tree) ?? {};
        if (tree === undefined || !this.#checkKind(from, tree)) {
          this.#refusals += 1;
          continue;
        }
        for (const [key, json] of part.records) {
          if (this.#merge(from, tree, key, json, isDelta)) continue;
          this.#early.add({ tree, key, json, from, route }, now);
          hasEarlyDelta = true;
        }
        this.#checkStamps(from, route.hops === 0);
        for (const change of this.#passOn(from, route, isBurst, now)) {
          records.push(change);
          couldBeDelta ||= !isDelta && change.delta !== undefined;
        }
      }
    const isLasting = this.#refusals > refusals;
    const isTaken = !isLasting && !hasEarlyDelta && this.#copies.phase === 'open';
    this.#effects.push(isTaken ? { kind: 'push-taken' } : { kind: 'push-declined', isLasting });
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
      this.#refusals += 1;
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
