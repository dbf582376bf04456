import { msBetween, OptionsError, plusMs, type Core, type Instant, type Random, type Wake } from '@engram/kernel';
import { canonicalJson, checkOptions, versionRefusal, type VersionRange } from '@engram/kernel/internal/core';
import { withDefaults } from '@engram/kernel/internal/defaults';
import { backoffMs } from '@engram/kernel/internal/timing';
import { fanOut, fingerprintOf, FingerprintTree, type TreeNode } from './fingerprint-tree.js';
import {
  comparisonVersions,
  decodeMessage,
  encodeMessage,
  encodePart,
  messageBytesBeside,
  type Part,
} from './gossip-messages.js';

/** Where the records are, and how two versions of one become one. */
export interface GossipRecords<Value> {
  /** The record of a key. Undefined if there is none. */
  get(tree: string, key: string): Value | undefined;
  /**
   * Merges a record of another process into the own one and returns the result, which must depend on neither the order nor
   * the number of merges. `mergeLaws` of `@engram/conflict` checks that. Throws for a record that is none.
   */
  merge(tree: string, key: string, record: unknown): Value;
}

/** Timing and limits. */
export interface GossipOptions {
  /** Average time between two comparisons that this process begins, in milliseconds. @default 5000 */
  readonly intervalMs?: number;
  /** That time doubles while a peer stays equal, up to this many milliseconds. @default 60000 */
  readonly quietMaxMs?: number;
  /** How long to wait for an answer before the comparison begins again. @default 500 */
  readonly answerMs?: number;
  /** Largest message. One with a single larger record is sent all the same. @default 60000 */
  readonly messageBytesMax?: number;
}

/** What a core is told. */
export type GossipEvent =
  /** A record of this process has changed, or is new. */
  | { readonly kind: 'changed'; readonly tree: string; readonly key: string }
  /** The other processes that can be reached. */
  | { readonly kind: 'peers'; readonly peers: readonly string[] }
  /** The network works again, or something else suggests that peers differ. */
  | { readonly kind: 'hurry' }
  | { readonly kind: 'received'; readonly from: string; readonly bytes: Uint8Array };

/** What its driver must do. */
export type GossipEffect =
  /** The message may be lost. */
  | { readonly kind: 'send'; readonly to: string; readonly bytes: Uint8Array }
  /** Records were merged, and have a new content. */
  | { readonly kind: 'merged'; readonly from: string; readonly tree: string; readonly keys: readonly string[] }
  | { readonly kind: 'equal'; readonly peer: string; readonly tree: string }
  /** A peer sends what cannot be read, or claims differences that do not exist. It is left alone for a while. */
  | { readonly kind: 'peer-reported'; readonly peer: string; readonly reason: string };

/** How a shared map takes part in its comparisons. */
interface Hooks {
  /** The text that the fingerprint of a record is made of. */
  contentOf(tree: string, key: string): string | undefined;
  /** These two take the place of the methods of the records. */
  textOf(tree: string, key: string): string | undefined;
  mergeText(tree: string, key: string, text: string): void;
  /** The last chance to `reindex` before the roots go to this peer. */
  beginning(peer: string): void;
  withholds(peer: string, tree: string, key: string): boolean;
  /** The number of changes that this process has written or was pushed so far. */
  writes(): number;
  /** Puts encoded parts into a message of the map. */
  encode(parts: readonly Uint8Array[]): Uint8Array;
}

/** A key that this process and a peer send to each other again and again. */
interface Dispute {
  readonly peer: string;
  readonly times: number;
  /** When the peer got its last answer about the key. */
  readonly answeredAt: Instant;
  readonly isReported: boolean;
  /** Whether a write has changed the key since that answer. */
  readonly isOverwritten?: boolean;
}

interface Peer {
  /** When this process begins the next exchange. */
  nextAt: Instant;
  /** Set while an exchange that this process began is in progress. */
  waiting: { readonly since: Instant; readonly tries: number } | undefined;
  quietMs: number;
  /** Exchanges in a row that found no difference, although the roots differed and this process had this root. */
  fruitless: { readonly root: string; readonly times: number } | undefined;
  /** Whether records went either way since the last root. */
  hasMoved: boolean;
  /** The records that went either way since the last root, whether or not they were news. */
  traffic: { records: number; bytes: number };
  /** The result of the hook `writes` at the last root. */
  writesAtRoot: number;
  /** Whether the last root of a shared map has no answer yet. Records that arrive meanwhile belong to an earlier exchange. */
  awaitsTop: boolean;
  /** Whether it is left alone for a while. */
  isReported: boolean;
}

/** Nodes with at most this many records are compared by their fingerprints, which saves messages. */
const smallNode = 2 * fanOut;
const triesMax = 6;
const fruitlessMax = 5;
/** Messages that one event sends to a peer, at most. */
export const messagesMax = 16;
/** Bytes that frame a part in a message. */
const partBytesBeside = 5;
/** No record takes less of a message. */
const recordBytesMin = 8;
/** How soon an exchange that brought records goes on. */
const continuesMs = 20;
/** An exchange whose records fill this many messages may have been cut off. */
const largeExchangeMessages = messagesMax / 2;
/** After so many answers in a row that changed nothing, two processes merge a key differently. */
const disputesMax = 16;
/** How long a reported peer is left alone. */
const reportedMs = 600_000;
/** Maximum number of keys that one message makes this process look at. */
const fingerprintsMax = 65_536;
const refusedMax = 1_024;

/**
 * Keeps sets of keyed records equal in several processes. Two processes compare the roots of their fingerprint trees, then
 * the nodes that differ, and exchange the records below them. All messages stand alone, so any of them may be lost.
 */
export class GossipCore<Value> implements Core<GossipEvent, GossipEffect> {
  /** @internal */
  hooks?: Hooks;
  readonly #records: GossipRecords<Value>;
  readonly #random: Random;
  readonly #options: Required<GossipOptions>;
  readonly #trees: ReadonlyMap<string, FingerprintTree>;
  readonly #peers = new Map<string, Peer>();
  /** Keys whose merge does not end, by tree and key. */
  readonly #disputes = new Map<string, Dispute>();
  /** The peers that were reported for their version, until they send a message that can be read. */
  readonly #refused = new Set<string>();
  #effects: GossipEffect[] = [];
  /** About how many bytes of records answer the message at hand. */
  #answerBytes = 0;

  /** @param trees The names of the sets. Both ends compare those that they have in common. */
  constructor(trees: readonly string[], records: GossipRecords<Value>, random: Random, options: GossipOptions = {}) {
    const defaults = { intervalMs: 5_000, quietMaxMs: 60_000, answerMs: 500, messageBytesMax: 60_000 };
    checkOptions('GossipCore', options, defaults);
    this.#options = withDefaults(defaults, options);
    for (const [name, value] of Object.entries(this.#options))
      if (!(value > 0)) throw new OptionsError(name, 'must be positive');
    this.#records = records;
    this.#random = random;
    this.#trees = new Map(trees.map((name) => [name, new FingerprintTree()]));
  }

  /** The root of a tree. Equal sets have equal roots. */
  root(tree: string): string | undefined {
    return this.#trees.get(tree)?.root;
  }

  handle(event: GossipEvent | Wake, now: Instant): readonly GossipEffect[] {
    this.#effects = [];
    switch (event.kind) {
      case 'changed':
        this.#disputes.delete(`${event.tree} ${event.key}`);
        this.#index(event.tree, event.key);
        this.expectDifferences(now);
        break;
      case 'peers':
        this.#meet(event.peers, now);
        break;
      case 'hurry':
        this.expectDifferences(now);
        this.#beginOneNow(now);
        break;
      case 'received':
        this.#received(event.from, event.bytes, now);
        break;
      case 'wake':
        break;
    }
    this.#beginDue(now);
    return this.#effects;
  }

  nextWake(): Instant | undefined {
    let next: Instant | undefined;
    for (const { nextAt } of this.#peers.values()) if (next === undefined || nextAt < next) next = nextAt;
    return next;
  }

  /** @internal */
  treeOf(name: string): FingerprintTree {
    return this.#trees.get(name)!;
  }

  /** @internal Like the event `received`, for parts that a map has decoded. */
  receivedParts(from: string, parts: readonly Part[], now: Instant): readonly GossipEffect[] {
    this.#effects = [];
    this.#exchange(from, parts, now);
    this.#beginDue(now);
    return this.#effects;
  }

  /** @internal Responds to the parts of a walk, which belong to no exchange. */
  respond(from: string, parts: readonly Part[], now: Instant): readonly GossipEffect[] {
    this.#effects = [];
    this.#answerBytes = 0;
    const answers = parts.flatMap((part) => {
      const tree = this.#trees.get(part.tree);
      const isDue =
        part.kind === 'root' || part.kind === 'children' || (part.kind === 'fingerprints' && !this.#isAnswerFull);
      return tree && isDue ? this.#answer(from, part, tree, now) : [];
    });
    if (answers.length > 0) this.#send(from, answers);
    return this.#effects;
  }

  /** @internal Updates a fingerprint, and begins nothing. */
  reindex(tree: string, key: string): void {
    if (this.#disputes.size === 0) return this.#index(tree, key);
    const name = `${tree} ${key}`;
    const known = this.#disputes.get(name);
    if (!known) return this.#index(tree, key);
    const before = this.treeOf(tree).get(key);
    this.#index(tree, key);
    const after = this.treeOf(tree).get(key);
    if (after === undefined) this.#disputes.delete(name);
    else if (after !== before) this.#disputes.set(name, { ...known, times: 0, isReported: false, isOverwritten: true });
  }

  #index(tree: string, key: string): void {
    const json = this.hooks ? this.hooks.contentOf(tree, key) : this.#jsonOf(tree, key);
    this.#trees.get(tree)?.setContent(key, json);
  }

  #jsonOf(tree: string, key: string): string | undefined {
    if (this.hooks) return this.hooks.textOf(tree, key);
    const value = this.#records.get(tree, key);
    return value === undefined ? undefined : canonicalJson(value);
  }

  #meet(names: readonly string[], now: Instant): void {
    for (const name of this.#peers.keys()) if (!names.includes(name)) this.#peers.delete(name);
    for (const name of names)
      if (!this.#peers.has(name))
        this.#peers.set(name, {
          nextAt: now,
          waiting: undefined,
          quietMs: this.#options.intervalMs,
          fruitless: undefined,
          hasMoved: false,
          traffic: { records: 0, bytes: 0 },
          writesAtRoot: 0,
          awaitsTop: false,
          isReported: false,
        });
  }

  /** @internal Ends the long pauses between exchanges with peers that were equal. */
  expectDifferences(now: Instant): void {
    for (const peer of this.#peers.values()) {
      if (peer.quietMs === this.#options.intervalMs || peer.isReported) continue;
      peer.quietMs = this.#options.intervalMs;
      if (peer.waiting === undefined) this.#rest(peer, now);
    }
  }

  #beginOneNow(now: Instant): void {
    const idle = [...this.#peers.values()].filter(({ waiting, isReported }) => waiting === undefined && !isReported);
    if (idle.length > 0) this.#random.pick(idle).nextAt = now;
  }

  #beginDue(now: Instant): void {
    for (const [name, peer] of this.#peers) if (peer.nextAt <= now) this.#begin(name, peer, now);
  }

  #begin(name: string, peer: Peer, now: Instant): void {
    const { answerMs } = this.#options;
    const tries = (peer.waiting?.tries ?? 0) + 1;
    if (tries > triesMax || (peer.waiting && this.#chasesWrites(peer))) return this.#rest(peer, now);
    peer.hasMoved = false;
    peer.traffic = { records: 0, bytes: 0 };
    peer.writesAtRoot = this.hooks?.writes() ?? 0;
    peer.awaitsTop = this.hooks !== undefined;
    peer.isReported = false;
    peer.waiting = { since: now, tries };
    peer.nextAt = plusMs(now, answerMs * tries);
    this.hooks?.beginning(name);
    this.#send(
      name,
      [...this.#trees].map(([tree, { root }]) => ({ kind: 'root', tree, root })),
    );
  }

  /**
   * Whether the writes during an exchange explain all that it has found. Their pushes are on their way, and while writes go on,
   * each further exchange would find the next ones. A key that is overwritten travels in both directions.
   */
  #chasesWrites({ traffic, writesAtRoot, awaitsTop }: Peer): boolean {
    if (!this.hooks || awaitsTop || traffic.records === 0) return false;
    const isLarge = traffic.bytes >= largeExchangeMessages * this.#options.messageBytesMax;
    return !isLarge && traffic.records <= 2 * (this.hooks.writes() - writesAtRoot);
  }

  #countTraffic(peer: Peer, parts: readonly Part[]): void {
    for (const part of parts)
      for (const [key, json] of part.kind === 'records' ? part.records : []) {
        peer.traffic.records += 1;
        peer.traffic.bytes += key.length + json.length;
      }
  }

  /** The next exchange with this peer begins later, with a random part so that processes do not act in step. */
  #rest(peer: Peer, now: Instant, ms = peer.quietMs): void {
    peer.waiting = undefined;
    // Each process exchanges with one peer per interval on average, however many there are.
    peer.nextAt = plusMs(now, ms * Math.max(1, this.#peers.size) * (0.5 + this.#random.float()));
  }

  #received(from: string, bytes: Uint8Array, now: Instant): void {
    const decoded = decodeMessage(bytes);
    if (decoded.kind === 'rejected') return this.#report(from, decoded.reason, now);
    if (decoded.kind === 'other-version') return this.#refuseVersions(from, decoded.versions, now);
    this.#refused.delete(from);
    this.#exchange(from, decoded.parts, now);
  }

  #refuseVersions(from: string, versions: VersionRange, now: Instant): void {
    if (this.#refused.has(from)) return;
    if (this.#refused.size === refusedMax) this.#refused.clear();
    this.#refused.add(from);
    this.#report(from, versionRefusal('@engram/gossip', from, comparisonVersions, versions).message, now);
  }

  #exchange(from: string, parts: readonly Part[], now: Instant): void {
    // All were of unknown kinds.
    if (parts.length === 0) return;
    const peer = this.#peers.get(from);
    // An answer has arrived, so the exchange goes on.
    if (peer?.waiting) {
      peer.waiting = { since: now, tries: 1 };
      peer.nextAt = plusMs(now, this.#options.answerMs);
      if (peer.awaitsTop && parts.some((part) => 'node' in part && part.node.level === 0)) {
        peer.awaitsTop = false;
        // More records may be on their way, and would be fetched twice.
        if (peer.hasMoved) return void (peer.nextAt = plusMs(now, continuesMs));
      }
    }
    const answers: Part[] = [];
    const before = [...this.#trees.values()].map(({ sum }) => sum);
    this.#answerBytes = 0;
    for (const part of parts) {
      // The next exchange finds these differences again.
      if (part.kind === 'fingerprints' && this.#isAnswerFull) continue;
      const tree = this.#trees.get(part.tree);
      if (tree) answers.push(...this.#answer(from, part, tree, now));
    }
    if (peer?.waiting) this.#countTraffic(peer, [...parts, ...answers]);
    // One equal tree does not end the exchange while another one differs.
    if (parts.every(({ kind }) => kind === 'equal') && this.#effects.some(({ kind }) => kind === 'equal'))
      this.#equal(from, now);
    if (peer?.waiting && !peer.awaitsTop && parts.some(({ kind }) => kind === 'records')) {
      const hasChanged = [...this.#trees.values()].some(({ sum }, at) => sum !== before[at]);
      // Records that change nothing would come again and again.
      if (!hasChanged && answers.length === 0) this.#rest(peer, now);
      else if (!this.#chasesWrites(peer)) peer.nextAt = plusMs(now, continuesMs);
    }
    if (answers.length > 0) this.#send(from, answers);
  }

  #answer(from: string, part: Part, tree: FingerprintTree, now: Instant): readonly Part[] {
    const { tree: name } = part;
    switch (part.kind) {
      case 'root':
        return part.root === tree.root
          ? [{ kind: 'equal', tree: name, root: part.root }]
          : [this.#described(name, tree, { level: 0, index: 0 })];
      case 'equal':
        if (part.root === tree.root) this.#effects.push({ kind: 'equal', peer: from, tree: name });
        return [];
      case 'children': {
        const own = tree.children(part.node);
        const { level, index } = part.node;
        const different = part.digests.flatMap((digest, at) =>
          digest === own[at] ? [] : [{ level: level + 1, index: index * fanOut + at }],
        );
        if (different.length === 0) this.#fruitless(from, tree, now);
        return this.#random.shuffle(different).map((node) => this.#described(name, tree, node));
      }
      case 'fingerprints':
        return this.#compared(from, name, tree, part, now);
      case 'records':
        return this.#merged(from, name, tree, part, now);
    }
  }

  /** A node as the other end needs it to find the difference: its fingerprints if they are few, else its children. */
  #described(name: string, tree: FingerprintTree, node: TreeNode): Part {
    const fingerprints: bigint[] = [];
    for (const [, fingerprint] of tree.under(node)) {
      if (fingerprints.length === smallNode && node.level < tree.depth)
        return { kind: 'children', tree: name, node, digests: tree.children(node) };
      fingerprints.push(fingerprint);
    }
    return { kind: 'fingerprints', tree: name, node, fingerprints };
  }

  #compared(
    from: string,
    name: string,
    tree: FingerprintTree,
    { node, fingerprints }: Extract<Part, { kind: 'fingerprints' }>,
    now: Instant,
  ): readonly Part[] {
    const theirs = new Set(fingerprints.slice(0, fingerprintsMax));
    const missing: string[] = [];
    const keysMax = (messagesMax * this.#options.messageBytesMax) / recordBytesMin;
    for (const [key, fingerprint] of tree.under(node)) {
      if (!theirs.delete(fingerprint)) missing.push(key);
      if (theirs.size === 0 && missing.length > keysMax) break;
    }
    if (missing.length === 0 && theirs.size === 0) {
      this.#fruitless(from, tree, now);
      return [];
    }
    return this.#parcelled(from, name, missing, theirs.size === 0 ? [] : [{ node, fingerprints: [...theirs] }]);
  }

  #merged(
    from: string,
    name: string,
    tree: FingerprintTree,
    { records, wanted }: Extract<Part, { kind: 'records' }>,
    now: Instant,
  ): readonly Part[] {
    const keys = new Set<string>();
    for (const { node, fingerprints } of wanted) {
      const asked = new Set(fingerprints);
      for (const [key, fingerprint] of tree.under(node)) if (asked.has(fingerprint)) keys.add(key);
    }
    const changed: string[] = [];
    for (const [key, json] of records) {
      const before = tree.get(key);
      const theirs = fingerprintOf(key, json);
      if (before === theirs) {
        this.#disputes.delete(`${name} ${key}`);
        continue;
      }
      try {
        if (this.hooks) this.hooks.mergeText(name, key, json);
        else this.#records.merge(name, key, JSON.parse(json) as unknown);
      } catch (error) {
        this.#refuse(from, name, key, `its record ${key} was refused: ${(error as Error).message}`, now);
        continue;
      }
      this.#index(name, key);
      const merged = tree.get(key);
      if (merged !== before) changed.push(key);
      // The other end gets what both versions became, unless that is what it has sent.
      // A map may hash something else than the JSON, and drops a record that has expired or was collected.
      const isSettled = merged === theirs || (this.hooks && (this.#jsonOf(name, key) ?? json) === json);
      if (isSettled) this.#disputes.delete(`${name} ${key}`);
      else if (this.#dispute(from, name, key, now)) keys.add(key);
    }
    const peer = this.#peers.get(from);
    if (peer) peer.hasMoved ||= changed.length + keys.size > 0;
    if (changed.length > 0) this.#effects.push({ kind: 'merged', from, tree: name, keys: changed });
    return this.#parcelled(from, name, [...keys], []);
  }

  /**
   * Returns whether the peer gets an answer about the key. Messages that were under way together repeat an old record too, so
   * the peer is reported only if it still differs in a later exchange, when it has had the answers.
   */
  #dispute(from: string, tree: string, key: string, now: Instant): boolean {
    const name = `${tree} ${key}`;
    const known = this.#disputes.get(name);
    // That write is pushed. While writes go on, each answer would be out of date when it arrives, and get another one.
    if (known?.isOverwritten && msBetween(known.answeredAt, now) < this.#options.intervalMs / 2) return false;
    const times = known?.peer === from ? known.times + 1 : 1;
    if (!known || times < disputesMax) {
      this.#disputes.set(name, { peer: from, times, answeredAt: now, isReported: false });
      return true;
    }
    if (msBetween(known.answeredAt, now) >= this.#options.intervalMs / 2)
      this.#refuse(from, tree, key, `the merge of ${key} gives one result here and another one there`, now);
    return false;
  }

  /** Ends the answers about a key, and reports the peer once. */
  #refuse(from: string, tree: string, key: string, reason: string, now: Instant): void {
    const name = `${tree} ${key}`;
    const known = this.#disputes.get(name);
    if (known?.peer === from && known.isReported) return;
    this.#disputes.set(name, { peer: from, times: disputesMax, answeredAt: now, isReported: true });
    this.#effects.push({ kind: 'peer-reported', peer: from, reason });
  }

  /** Whether further records would not fit into the messages of this event. */
  get #isAnswerFull(): boolean {
    return this.#answerBytes > messagesMax * this.#options.messageBytesMax;
  }

  /** Records in parts of about the size of a message. */
  #parcelled(
    to: string,
    tree: string,
    keys: readonly string[],
    wanted: Extract<Part, { kind: 'records' }>['wanted'],
  ): readonly Part[] {
    const { messageBytesMax } = this.#options;
    const records: [string, string][] = [];
    for (const key of keys) {
      if (this.#isAnswerFull) break;
      if (this.hooks?.withholds(to, tree, key)) continue;
      const json = this.#jsonOf(tree, key);
      if (json === undefined) continue;
      records.push([key, json]);
      this.#answerBytes += Math.min(messageBytesMax, key.length + json.length + partBytesBeside);
    }
    if (wanted.length > 0)
      return [{ kind: 'records', tree, records: records.slice(0, 1), wanted }, ...each(tree, records.slice(1))];
    return each(tree, records);
  }

  #equal(from: string, now: Instant): void {
    const peer = this.#peers.get(from);
    if (!peer?.waiting) return;
    peer.fruitless = undefined;
    peer.quietMs = backoffMs(1, peer.quietMs, this.#options.quietMaxMs);
    this.#rest(peer, now);
  }

  /**
   * The roots differed, and the records do not. While records spread, another exchange may have brought them meanwhile. If
   * nothing changes here, the peer has another version of this code, or lies.
   */
  #fruitless(from: string, { root }: FingerprintTree, now: Instant): void {
    const peer = this.#peers.get(from);
    if (!peer?.waiting || peer.hasMoved) return;
    const times = peer.fruitless?.root === root ? peer.fruitless.times + 1 : 1;
    peer.fruitless = { root, times };
    if (times >= fruitlessMax) this.#report(from, 'it claims differences that do not exist', now);
    else this.#rest(peer, now);
  }

  #report(from: string, reason: string, now: Instant): void {
    const peer = this.#peers.get(from);
    this.#effects.push({ kind: 'peer-reported', peer: from, reason });
    if (!peer) return;
    peer.waiting = undefined;
    peer.fruitless = undefined;
    peer.isReported = true;
    peer.nextAt = plusMs(now, reportedMs);
  }

  /** Sends parts in a few messages. What does not fit is found again by the next exchange. */
  #send(to: string, parts: readonly Part[]): void {
    let encoded: Uint8Array[] = [];
    let bytes = messageBytesBeside;
    let messages = 0;
    const flush = (): void => {
      this.#effects.push({ kind: 'send', to, bytes: (this.hooks?.encode ?? encodeMessage)(encoded) });
      messages += 1;
      encoded = [];
      bytes = messageBytesBeside;
    };
    for (const part of parts) {
      const next = encodePart(part);
      if (bytes + next.length + partBytesBeside > this.#options.messageBytesMax && encoded.length > 0) {
        flush();
        if (messages === messagesMax) return;
      }
      encoded.push(next);
      bytes += next.length + partBytesBeside;
    }
    flush();
  }
}

/** One part for each record, so that they can be spread over messages. */
const each = (tree: string, records: readonly (readonly [string, string])[]): readonly Part[] =>
  records.map((record) => ({ kind: 'records', tree, records: [record], wanted: [] }));
