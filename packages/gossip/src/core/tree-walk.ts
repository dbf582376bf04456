import { utf8Length } from '@engram/kernel/internal/core';
import { fanOut, fingerprintOf, type FingerprintTree, type TreeNode } from './fingerprint-tree.js';
import { encodePart, probesOf, type Part } from './gossip-messages.js';
import { messagesMax } from './gossip.js';
import { encodeMapMessage, encodePush, type MapMessage } from './map-messages.js';
import { bytesOfRoute, type PackedRoute } from './routes.js';
import type { MergeRecord, Transfer } from './transfer.js';

/** A node below which the two maps may differ. */
interface Visit {
  readonly tree: string;
  readonly node: TreeNode;
  /** The peer's digests of this node and its siblings. */
  readonly siblings: readonly bigint[];
  /** The peer's records below it, once it has listed them. */
  fingerprints?: readonly bigint[];
}

/** What a walk uses of its map. */
export interface Walked {
  readonly trees: readonly string[];
  /** The own tree, up to date. */
  treeOf(name: string): FingerprintTree;
}

/** The nodes of one request. Their small records fit into one response. */
const visitsMax = 64;
/** A digest that no node has, so that the peer describes the node. */
const unknownDigest = 1n;
/** Fewer than a receiver takes for a burst, during which it puts off its comparisons. */
const recordsPerPushMax = 255;
/** Bytes that frame a record in a part of its own, at most. */
const recordBytesBeside = 40;

const idOf = (tree: string, { level, index }: TreeNode): string => `${tree} ${level} ${index}`;

/**
 * Finds the differences from one peer. Unlike a comparison it visits each node
 * once, and does not need the maps to be equal at any moment. So it ends however much is written meanwhile.
 */
abstract class TreeWalk implements Transfer {
  progress = 0;
  protected readonly map: Walked;
  /** The nodes of the current request. */
  protected readonly visits = new Map<string, Visit>();
  readonly #waiting: Visit[] = [];
  /** The nodes that the current response has yet to describe. */
  #awaited = new Set<string>();
  #messages = 0;
  /** The trees whose top the peer has described. Small messages bring them one by one, in any order. */
  readonly #tops = new Set<string>();

  constructor(map: Walked) {
    this.map = map;
  }

  get #hasTops(): boolean {
    return this.#tops.size === this.map.trees.length;
  }

  get isDone(): boolean {
    return this.#hasTops && this.visits.size + this.#waiting.length === 0;
  }

  request(): Uint8Array {
    this.#messages = 0;
    if (!this.#hasTops) return encodeMapMessage({ kind: 'walk', parts: probesOf(this.map.trees) });
    if (this.visits.size === 0)
      for (const visit of this.#waiting.splice(-visitsMax)) this.visits.set(idOf(visit.tree, visit.node), visit);
    this.#awaited = new Set(this.visits.keys());
    // The descriptions go last, so that they end the response, and list exactly the records that came before them.
    return encodeMapMessage({ kind: 'walk', parts: [...this.recordRequests(), ...this.#descriptionRequests()] });
  }

  received(message: MapMessage): boolean {
    if (message.kind !== 'compare') return false;
    const { parts } = message;
    if (!this.#hasTops) return this.#receivedTops(parts);
    const before = this.#awaited.size;
    for (const part of parts) {
      if (part.kind === 'records') this.receivedRecords(part);
      if (part.kind !== 'children' && part.kind !== 'fingerprints') continue;
      const id = idOf(part.tree, part.node);
      const visit = this.visits.get(id);
      if (!visit) continue;
      this.#awaited.delete(id);
      if (part.kind === 'children') this.#descend(part.tree, part.node, part.digests);
      else visit.fingerprints = part.fingerprints;
      if (part.kind === 'fingerprints' && !this.settles(part.tree, part.node, part.fingerprints)) continue;
      this.visits.delete(id);
      this.progress += 1;
    }
    this.#messages += 1;
    // A response that is too long is cut off.
    return (before > 0 && this.#awaited.size === 0) || this.#messages === messagesMax;
  }

  /** Whether a node with these digests may have something to move. */
  protected abstract matters(own: bigint, theirs: bigint): boolean;
  /** Takes the peer's list of a node, and returns whether the walk is done with that node. */
  protected abstract settles(tree: string, node: TreeNode, fingerprints: readonly bigint[]): boolean;
  protected recordRequests(): readonly Part[] {
    return [];
  }
  protected receivedRecords(_part: Extract<Part, { kind: 'records' }>): void {}

  #receivedTops(parts: readonly Part[]): boolean {
    for (const part of parts) {
      if (!('node' in part) || part.node.level > 0 || !this.map.trees.includes(part.tree)) continue;
      if (this.#tops.has(part.tree)) continue;
      if (part.kind === 'children') this.#descend(part.tree, part.node, part.digests);
      else if (!this.settles(part.tree, part.node, part.fingerprints))
        this.#descend(part.tree, part.node, new Array<bigint>(fanOut).fill(unknownDigest));
      this.#tops.add(part.tree);
    }
    if (this.#hasTops) this.progress += 1;
    return this.#hasTops;
  }

  #descend(tree: string, { level, index }: TreeNode, siblings: readonly bigint[]): void {
    const own = this.map.treeOf(tree).children({ level, index });
    for (const [at, digest] of siblings.entries())
      if (digest !== own[at] && this.matters(own[at]!, digest))
        this.#waiting.push({ tree, node: { level: level + 1, index: index * fanOut + at }, siblings });
  }

  /** A peer describes those children of a node whose digests differ from the ones that it is sent. */
  #descriptionRequests(): readonly Part[] {
    const parents = new Map<string, { tree: string; node: TreeNode; digests: bigint[] }>();
    for (const { tree, node: child, siblings } of this.visits.values()) {
      const node = { level: child.level - 1, index: Math.floor(child.index / fanOut) };
      const parent = parents.get(idOf(tree, node)) ?? { tree, node, digests: [...siblings] };
      parent.digests[child.index % fanOut] = unknownDigest;
      parents.set(idOf(tree, node), parent);
    }
    return Array.from(parents.values(), (parent) => ({ kind: 'children', ...parent }));
  }
}

/** Fetches the records that a peer has and this map lacks. */
export class FetchingWalk extends TreeWalk {
  readonly #merge: MergeRecord;
  /** The records that have come for the current nodes. Their merge may have another fingerprint, or none. */
  readonly #fetched = new Set<bigint>();
  /** The most records that a request asks for. Large ones can make a response that no link takes. */
  #wantedMax = Infinity;
  #progressAtRequest = -1;
  #hasAskedForRecords = false;

  constructor(map: Walked, merge: MergeRecord) {
    super(map);
    this.#merge = merge;
  }

  override request(): Uint8Array {
    if (this.visits.size === 0) this.#fetched.clear();
    this.#wantedMax = this.progress === this.#progressAtRequest && this.#hasAskedForRecords ? 1 : 2 * this.#wantedMax;
    this.#progressAtRequest = this.progress;
    return super.request();
  }

  protected matters(_own: bigint, theirs: bigint): boolean {
    return theirs !== 0n;
  }

  protected settles(tree: string, node: TreeNode, fingerprints: readonly bigint[]): boolean {
    return this.#missing(tree, node, fingerprints).size === 0;
  }

  protected override recordRequests(): readonly Part[] {
    const parts: Part[] = [];
    let left = this.#wantedMax;
    for (const { tree, node, fingerprints } of this.visits.values()) {
      if (!fingerprints || left === 0) continue;
      const wanted = new Set([...this.#missing(tree, node, fingerprints)].slice(0, left));
      left -= wanted.size;
      parts.push({ kind: 'fingerprints', tree, node, fingerprints: fingerprints.filter((each) => !wanted.has(each)) });
    }
    this.#hasAskedForRecords = parts.length > 0;
    return parts;
  }

  protected override receivedRecords({ tree, records }: Extract<Part, { kind: 'records' }>): void {
    for (const [key, json] of records) {
      this.#fetched.add(fingerprintOf(key, json));
      this.#merge(tree, key, json);
    }
    if (records.length > 0) this.progress += 1;
  }

  #missing(tree: string, node: TreeNode, fingerprints: readonly bigint[]): ReadonlySet<bigint> {
    const missing = new Set(fingerprints.filter((fingerprint) => !this.#fetched.has(fingerprint)));
    const own = this.map.treeOf(tree);
    // Where the own tree is far larger than the peer's, a search would take longer than to fetch the few records.
    if (own.depth <= node.level + 2) for (const [, fingerprint] of own.under(node)) missing.delete(fingerprint);
    return missing;
  }
}

/** What a walk needs to push records. */
export interface Giving {
  readonly route: PackedRoute;
  readonly bytesMax: number;
  /** The tree under which the record travels, and its JSON. */
  recordOf(tree: string, key: string): readonly [tree: string, json: string | undefined];
}

/** Pushes the records that this map has and a peer lacks. */
export class GivingWalk extends TreeWalk {
  hasGiven = false;
  readonly #giving: Giving;
  readonly #lacking: Iterator<readonly [tree: string, key: string]>[] = [];
  /** The record that did not fit into the last push. */
  #next: readonly [tree: string, key: string] | undefined;
  /** The push that the peer has yet to confirm. */
  #push: Uint8Array | undefined;

  constructor(map: Walked, giving: Giving) {
    super(map);
    this.#giving = giving;
  }

  override get isDone(): boolean {
    return super.isDone && this.#push === undefined;
  }

  override request(): Uint8Array {
    return this.#push ?? super.request();
  }

  override received(message: MapMessage): boolean {
    if (this.#push || !super.received(message)) return false;
    this.#push = this.#nextPush();
    return true;
  }

  delivered(): boolean {
    if (!this.#push) return false;
    this.hasGiven = true;
    this.progress += 1;
    this.#push = this.#nextPush();
    return true;
  }

  protected matters(own: bigint): boolean {
    return own !== 0n;
  }

  protected settles(tree: string, node: TreeNode, fingerprints: readonly bigint[]): boolean {
    this.#lacking.push(this.#keysBeside(tree, node, new Set(fingerprints)));
    return true;
  }

  *#keysBeside(tree: string, node: TreeNode, theirs: ReadonlySet<bigint>): Iterator<readonly [string, string]> {
    for (const [key, fingerprint] of this.map.treeOf(tree).under(node)) if (!theirs.has(fingerprint)) yield [tree, key];
  }

  #take(): readonly [tree: string, key: string] | undefined {
    for (; this.#lacking.length > 0; this.#lacking.shift()) {
      const next = this.#lacking[0]!.next();
      if (!next.done) return next.value;
    }
    return undefined;
  }

  #nextPush(): Uint8Array | undefined {
    const { route, bytesMax, recordOf } = this.#giving;
    const parts: Uint8Array[] = [];
    let bytes = bytesOfRoute(route);
    for (this.#next ??= this.#take(); this.#next && parts.length < recordsPerPushMax; this.#next = this.#take()) {
      const key = this.#next[1];
      const [tree, json] = recordOf(...this.#next);
      if (json === undefined) continue;
      bytes += utf8Length(key) + utf8Length(json) + recordBytesBeside;
      if (bytes > bytesMax && parts.length > 0) break;
      parts.push(encodePart({ kind: 'records', tree, records: [[key, json]], wanted: [] }));
    }
    return parts.length === 0 ? undefined : encodePush([[...route, parts]]);
  }
}
