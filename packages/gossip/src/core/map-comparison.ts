import { plusMs, type Instant, type Random, type Wake } from '@engram/kernel';
import type { DeltaPeers } from './delta-peers.js';
import type { FingerprintTree } from './fingerprint-tree.js';
import type { Part } from './gossip-messages.js';
import { GossipCore, type GossipEffect, type GossipEvent, type GossipOptions } from './gossip.js';
import { encodeCompare } from './map-messages.js';
import { collectedTree, mapTrees, type Change, type MapTree } from './map-trees.js';
import { PacedPeers } from './paced-peers.js';
import type { Records } from './records.js';

/** Bounds the turn that handles a message of a comparison: a few hundred small records. */
const comparisonBytesMax = 8_000;
/** Changes are hashed this much later, unless a comparison needs them: their pushes go first, and a busy key is hashed once. */
const hashAfterMs = 1_000;
const hashesPerTurn = 512;
/** Further changes are hashed at once, which bounds how long a comparison waits. */
const staleMax = 8_192;

const valueTrees: readonly string[] = mapTrees.filter((tree) => tree !== collectedTree);
const digestTrees = valueTrees.map((tree) => `${tree}#`);
/** The tree of which this one may be the twin. */
export const baseOf = (tree: string): MapTree => (tree.endsWith('#') ? tree.slice(0, -1) : tree) as MapTree;

/**
 * The comparisons of a shared map. The fingerprint of a record is a hash of its JSON, which costs its whole size after each
 * change. So a map with deltas has a twin of each tree, whose fingerprints come from the digests of the values. It offers
 * the roots of both, and keeps the costly trees current only for peers that do not know the twins.
 */
export class MapComparison {
  readonly #core: GossipCore<unknown>;
  readonly #peers: DeltaPeers;
  readonly #paced = new PacedPeers();
  readonly #hasDeltas: boolean;
  /** The trees that are compared with a peer of the same type. */
  readonly preferred: readonly string[];
  /** Counts the changes that this process has written or was pushed. */
  writes = 0;
  /** By tree, the keys whose fingerprints are out of date. */
  readonly #stale: ReadonlyMap<string, Set<string>>;
  #hashAt: Instant | undefined;
  /** The trees that are hashed in the background. */
  #wanted: ReadonlySet<string>;
  #isWalk = false;
  #now!: Instant;

  constructor(records: Records, peers: DeltaPeers, random: Random, options: GossipOptions) {
    this.#peers = peers;
    this.#hasDeltas = records.hasDeltas;
    this.preferred = records.hasDeltas ? [collectedTree, ...digestTrees] : records.trees;
    this.#wanted = new Set(this.preferred);
    this.#stale = new Map([...this.preferred, ...records.trees].map((tree) => [tree, new Set()]));
    this.#core = new GossipCore(
      [...this.#stale.keys()],
      // The hooks take its place.
      undefined as never,
      random,
      { ...options, messageBytesMax: Math.min(options.messageBytesMax ?? Infinity, comparisonBytesMax) },
    );
    this.#core.hooks = {
      contentOf: (tree, key) => (tree.endsWith('#') ? records.digestOf!(baseOf(tree), key) : records.textOf(tree, key)),
      textOf: (tree, key) => records.textOf(baseOf(tree), key),
      mergeText: (tree, key, text) => records.mergeText(baseOf(tree), key, text),
      beginning: (peer) =>
        this.#hash(peers.takesDeltas(peer) === false ? records.trees : this.preferred, hashesPerTurn),
      withholds: (peer, tree, key) => !this.#isWalk && peers.withholds(peer, { tree: baseOf(tree), key }, this.#now),
      writes: () => this.writes,
      encode: encodeCompare,
    };
  }

  changed({ tree, key, isDropped = false }: Change, now: Instant): void {
    const preferred = this.#hasDeltas && tree !== collectedTree ? `${tree}#` : tree;
    this.#mark(preferred, key, isDropped || this.#stale.get(preferred)!.size >= staleMax);
    // No peer may ever need the costly tree, whose list of stale keys must not grow with history.
    if (preferred !== tree) this.#mark(tree, key, isDropped);
    if (this.#hashAt !== undefined) return;
    this.#hashAt = plusMs(now, hashAfterMs);
    this.#core.expectDifferences(now);
  }

  /** Hashes a record that was read from the file or copied from a peer. A walk needs the costly trees, and a stream none. */
  loaded({ tree, key }: Change, isWalked: boolean): void {
    const hasTwin = this.#hasDeltas && tree !== collectedTree;
    if (hasTwin) this.#mark(`${tree}#`, key, true);
    this.#mark(tree, key, isWalked || !hasTwin);
  }

  /**
   * Whether these trees would take more than a turn to hash. The hashing then begins, and their message should wait.
   *
   * @param isLate Whether it has waited long, because writes come faster than they are hashed between them.
   */
  needsTime(trees: readonly string[], isLate: boolean, now: Instant): boolean {
    const most = isLate ? staleMax : hashesPerTurn;
    if (trees.every((tree) => (this.#stale.get(tree)?.size ?? 0) <= most)) return false;
    this.#wanted = new Set([...this.#wanted, ...trees.filter((tree) => this.#stale.has(tree))]);
    this.#hashAt = earlier(this.#hashAt, plusMs(now, 1));
    return true;
  }

  /** Up to date. */
  treeOf(name: string): FingerprintTree {
    this.#hash([name]);
    return this.#core.treeOf(name);
  }

  respondToWalk(from: string, parts: readonly Part[], now: Instant): readonly GossipEffect[] {
    this.#hash(new Set(parts.map(({ tree }) => tree)));
    this.#isWalk = true;
    const effects = this.#core.respond(from, parts, now);
    this.#isWalk = false;
    return effects;
  }

  /** The rest of a burst goes first. */
  postponeHashing(now: Instant): void {
    if (this.#hashAt !== undefined) this.#hashAt = plusMs(now, hashAfterMs);
  }

  handle(event: Exclude<GossipEvent, { kind: 'changed' | 'received' }> | Wake, now: Instant): readonly GossipEffect[] {
    if (event.kind === 'wake' && this.#hashAt !== undefined && this.#hashAt <= now) {
      this.#hashAt = this.#hash(this.#wanted, hashesPerTurn) ? undefined : plusMs(now, 1);
      if (this.#hashAt === undefined) this.#wanted = new Set(this.preferred);
      this.#core.expectDifferences(now);
    }
    if (event.kind !== 'peers') return [...this.#core.handle(event, now), ...this.#admit(now)];
    this.#paced.setPeers(event.peers);
    return [...this.#core.handle({ kind: 'peers', peers: this.#paced.admitted }, now), ...this.#admit(now)];
  }

  /** These peers have turned out not to have the map. */
  absent(names: ReadonlySet<string>): void {
    this.#paced.absent(names);
  }

  /** A comparison has brought records. */
  repaired(now: Instant): void {
    this.#paced.repaired(now);
  }

  /** `isEqual` says that the message ends a comparison which found no difference. */
  received(
    from: string,
    all: readonly Part[],
    now: Instant,
  ): { readonly effects: readonly GossipEffect[]; readonly isEqual: boolean } {
    this.#now = now;
    const hasTwins = this.#hasDeltas && all.some(({ tree }) => digestTrees.includes(tree));
    if (hasTwins || (this.#hasDeltas && all.some(({ tree }) => valueTrees.includes(tree))))
      this.#peers.learn(from, hasTwins);
    const parts = hasTwins ? all.filter(({ tree }) => !valueTrees.includes(tree)) : all;
    this.#hash(new Set(parts.map(({ tree }) => tree)));
    const isSame =
      parts.length > 0 && parts.every((part) => 'root' in part && part.root === this.#core.root(part.tree));
    if (isSame) this.#peers.setInStep(from, true);
    const isEqual = isSame && parts[0]!.kind === 'equal';
    if (isEqual) this.#paced.equal(from);
    return { effects: [...this.#core.receivedParts(from, parts, now), ...this.#admit(now)], isEqual };
  }

  nextWake(): Instant | undefined {
    return earlier(this.#core.nextWake(), earlier(this.#hashAt, this.#paced.nextWake()));
  }

  #admit(now: Instant): readonly GossipEffect[] {
    return this.#paced.admitDue(now) ? this.#core.handle({ kind: 'peers', peers: this.#paced.admitted }, now) : [];
  }

  #mark(tree: string, key: string, isUrgent: boolean): void {
    if (!isUrgent) return void this.#stale.get(tree)!.add(key);
    this.#stale.get(tree)!.delete(key);
    this.#core.reindex(tree, key);
  }

  /** Returns whether the trees are current. */
  #hash(trees: Iterable<string>, most = Infinity): boolean {
    let left = most;
    for (const tree of trees) {
      const keys = this.#stale.get(tree);
      for (const key of keys ?? []) {
        if (left-- === 0) return false;
        keys!.delete(key);
        this.#core.reindex(tree, key);
      }
    }
    return true;
  }
}

export const earlier = (a: Instant | undefined, b: Instant | undefined): Instant | undefined =>
  a === undefined || (b !== undefined && b < a) ? b : a;
