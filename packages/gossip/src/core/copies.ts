import { msBetween, plusMs, type EngramError, type Instant } from '@engram/kernel';
import { Contacts, type Call, type Outcome, type Purpose } from './contacts.js';
import { Handover, type HandoverResult } from './handover.js';
import { baseOf, type MapComparison } from './map-comparison.js';
import { encodeMapMessage, type MapMessage, type Offer } from './map-messages.js';
import { plainTree } from './map-trees.js';
import { Opening, type OpeningResult } from './opening.js';
import { StreamReader, StreamSource } from './record-stream.js';
import type { Records } from './records.js';
import { markOf, packRoute } from './routes.js';
import type { SharedTime } from './shared-time.js';
import type { MergeRecord, Transfer } from './transfer.js';
import { FetchingWalk, GivingWalk, type Walked } from './tree-walk.js';

export type CopyEffect =
  /** Send, and answer with `called`. */
  | ({ readonly kind: 'call' } & Call)
  | OpeningResult
  /** A peer has all that this map had when `confirm` was called with this position. */
  | { readonly kind: 'confirmed'; readonly upTo: number }
  | ({ readonly kind: 'handed-over' } & HandoverResult);

interface Parts {
  readonly self: string;
  /** Names this start of the map. */
  readonly id: string;
  readonly records: Records;
  readonly comparison: MapComparison;
  readonly time: SharedTime | undefined;
  readonly messageBytesMax: number;
  readonly answerMs: number;
  mergerOf(peer: string): MergeRecord;
}

/** A peer counts as opening for this long after its last request. */
const openerMs = 2_000;
const openersMax = 1_024;
/** A receiver passes a handover on like a repair: to its neighbours, and with no spare copies. */
const handoverHops = 3;
/** Each task numbers its calls in a range of its own. */
const callsPerTask = 2 ** 24;

/** Copies a whole map: from a peer when this map opens, to a peer when it closes or must know that its writes have arrived, and for peers that open. */
export class Copies {
  phase: Offer['phase'] = 'open';
  /** The listed peers that have turned out to be this map. */
  readonly selves = new Set<string>();
  readonly #parts: Parts;
  readonly #source: StreamSource;
  /** When each peer that is opening was last heard, the earliest first. */
  readonly #openers = new Map<string, Instant>();
  #task: { readonly contacts: Contacts; readonly decider: Opening | Handover } | undefined;
  #tasks = 0;
  /** Set while the task is a confirmation. */
  #confirmsUpTo: number | undefined;
  /** The pause after a confirmation that has found no peer. */
  #pausedUntil: Instant | undefined;
  #hadRecords = false;
  #hasStreamed = false;
  #hasPeers = false;
  #now!: Instant;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#source = new StreamSource(parts.records, parts.messageBytesMax);
  }

  /** Names this start of the map. */
  get id(): string {
    return this.#parts.id;
  }

  get #hasRecords(): boolean {
    return this.#parts.records.all().next().done !== true;
  }

  /** The opening waits for the first list of peers. */
  open(): void {
    const { id, records } = this.#parts;
    // A merge loses no write, so such a map opens beside a stranger with another key, which is then reported, or a member that has just died.
    const isStrict = !records.trees.includes(plainTree);
    const contacts = this.#contactsFor('opening', isStrict);
    const decider = new Opening(contacts, {
      id,
      tree: records.trees[0]!,
      wantsAll: records.actor?.isInDoubt ?? false,
      isStrict,
      hasRecords: this.#hasRecords,
      transferFrom: (peer) => this.#transferFrom(peer),
    });
    this.phase = 'opening';
    this.#hadRecords = this.#hasRecords;
    if (this.#hadRecords) this.#parts.time?.relyOnTime();
    this.#task = { contacts, decider };
  }

  close(peers: ReadonlySet<string>, now: Instant): void {
    const openers = new Set([...this.#openers].filter(([, at]) => msBetween(at, now) < openerMs).map(([name]) => name));
    this.stopConfirming();
    this.phase = 'closing';
    this.#beginHandover('closing', openers);
    this.setPeers(this.#hasRecords ? peers : new Set(), now);
  }

  /** Gives one of the peers all that it lacks, as a map does that closes. Does nothing while an earlier attempt lasts. */
  confirm(upTo: number, peers: () => ReadonlySet<string>, now: Instant): void {
    if (this.phase !== 'open' || this.#task || this.#pausedUntil !== undefined) return;
    this.#confirmsUpTo = upTo;
    this.#beginHandover('confirming', new Set());
    this.setPeers(peers(), now);
  }

  stopConfirming(): void {
    if (this.#confirmsUpTo !== undefined) this.#task = undefined;
    this.#confirmsUpTo = undefined;
  }

  setPeers(peers: ReadonlySet<string>, now: Instant): void {
    this.#hasPeers = true;
    this.#task?.contacts.setPeers(peers, now);
  }

  setRouteless(peers: readonly string[]): void {
    if (this.#task) this.#task.contacts.routeless = new Set(peers);
  }

  /** Returns the response, if the message is a request. Any other may be the response to a request of a transfer. */
  received(from: string, message: MapMessage, now: Instant): Uint8Array | undefined {
    if (message.kind === 'read' || (message.kind === 'ask' && message.isOpening)) this.#noteOpener(from, now);
    if (message.kind === 'ask') return this.#offer(message.at, now);
    if (message.kind === 'read')
      return this.#source.read(message.stream, message.page, now) ?? this.#offer(undefined, now);
    if (message.kind !== 'offer') this.#task?.contacts.received(from, message, now);
    else {
      if (message.id === this.#parts.id) this.selves.add(from);
      this.#task?.contacts.offered(from, message, now);
    }
    return undefined;
  }

  refuse(peer: string, refusal: EngramError): void {
    this.#task?.contacts.refuse(peer, refusal);
  }

  /** A peer has refused records for good. */
  declined(peer: string): void {
    this.#task?.contacts.declined(peer);
  }

  called(call: Omit<Call, 'bytes'>, outcome: Outcome, now: Instant): void {
    this.#task?.contacts.called(call, outcome, now);
  }

  /** Follows every event. */
  advance(now: Instant): readonly CopyEffect[] {
    this.#now = now;
    this.#source.forgetIdle(now);
    if (this.#pausedUntil !== undefined && this.#pausedUntil <= now) this.#pausedUntil = undefined;
    if (!this.#task || !this.#hasPeers) return [];
    const result = this.#task.decider.decide(now);
    const upTo = this.#confirmsUpTo;
    if (upTo !== undefined && (this.#task.decider as Handover).heir !== undefined) {
      this.stopConfirming();
      return [{ kind: 'confirmed', upTo }];
    }
    if (upTo !== undefined && result) {
      this.stopConfirming();
      this.#pausedUntil = plusMs(now, this.#parts.answerMs);
      return [];
    }
    if (!result) return this.#task.contacts.take(now).map((call) => ({ kind: 'call', ...call }));
    this.#task = undefined;
    if (!('kind' in result)) return [{ kind: 'handed-over', ...result }];
    if (result.kind === 'opened') {
      this.phase = 'open';
      this.#parts.time?.relyOnTime();
    }
    return [result];
  }

  nextWake(): Instant | undefined {
    return this.#task ? this.#task.contacts.nextWake(this.#now, this.#task.decider.silencesMs) : this.#pausedUntil;
  }

  #contactsFor(purpose: Purpose, isStrict = false): Contacts {
    this.#tasks += 1;
    return new Contacts(purpose, this.#parts.answerMs, isStrict, this.#tasks * callsPerTask);
  }

  #beginHandover(purpose: Purpose, openers: ReadonlySet<string>): void {
    const { id, records } = this.#parts;
    const contacts = this.#contactsFor(purpose);
    const walkTo = (): GivingWalk => this.#walkTo();
    this.#task = { contacts, decider: new Handover(contacts, { id, tree: records.trees[0]!, openers, walkTo }) };
  }

  #offer(askedAt: Instant | undefined, now: Instant): Uint8Array {
    const { id, records, time } = this.#parts;
    const { phase } = this;
    const decider = this.#task?.decider;
    return encodeMapMessage({
      kind: 'offer',
      id,
      tree: records.trees[0]!,
      phase,
      hasRecords: phase === 'opening' ? this.#hadRecords : this.#hasRecords,
      distance: decider instanceof Opening ? decider.distance : undefined,
      askedAt,
      clock: time?.reading(now),
    });
  }

  #noteOpener(name: string, now: Instant): void {
    this.#openers.delete(name);
    this.#openers.set(name, now);
    if (this.#openers.size > openersMax) this.#openers.delete(this.#openers.keys().next().value!);
  }

  /** A stream is fastest for a map that has nothing. A walk fetches only what is missing. */
  #transferFrom(peer: string): Transfer {
    const { id, records, mergerOf } = this.#parts;
    const isStream = !this.#hadRecords && !this.#hasStreamed;
    this.#hasStreamed = true;
    return isStream
      ? new StreamReader(id, mergerOf(peer))
      : new FetchingWalk(this.#walked(records.trees), mergerOf(peer));
  }

  #walkTo(): GivingWalk {
    const { self, records, comparison, messageBytesMax } = this.#parts;
    return new GivingWalk(this.#walked(comparison.preferred), {
      route: packRoute({ hops: handoverHops, covered: new Set([markOf(self)]) }),
      bytesMax: messageBytesMax,
      recordOf: (tree, key) => [baseOf(tree), records.textOf(baseOf(tree), key)],
    });
  }

  #walked(trees: readonly string[]): Walked {
    return { trees, treeOf: (name) => this.#parts.comparison.treeOf(name) };
  }
}
