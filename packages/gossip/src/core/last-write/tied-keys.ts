import { notARecord, tiedTree, type Change } from '../map-trees.js';
import { otherTime } from '../shared-time.js';
import { Owners } from './owners.js';
import type { Stamps } from './stamps.js';
import { WriteTable } from './write-table.js';
import { writerLength, writerOf } from './write-text.js';

/** What the tied keys need of their map. */
export interface TiesContext {
  readonly self: string;
  readonly stamps: Stamps;
  horizonMs(): number;
  changed(change: Change): void;
  valueChanged(key: string, before: string | undefined, after: string | undefined): void;
}

const none: readonly string[] = [];

/**
 * The keys that are tied to processes. Each owner has a record of its own for a key, under `<owner><key>`, so one that leaves
 * takes nothing from another. The value of a key is the latest set among its living owners.
 */
export class TiedKeys {
  readonly owners: Owners;
  readonly table: WriteTable;
  readonly #context: TiesContext;
  /** By key, the owners that have a record of it. */
  readonly #ownersOf = new Map<string, readonly string[]>();
  readonly #live = new Map<string, string>();

  constructor(context: TiesContext) {
    this.#context = context;
    this.owners = new Owners({
      ...context,
      lifeChanged: (keys) => {
        for (const key of keys) this.#refresh(key);
      },
      forgotten: (owner, keys) => {
        for (const key of keys) this.table.drop(owner + key);
      },
    });
    this.table = new WriteTable({
      ...context,
      replaced: () => undefined,
      // An owner has all of its own sets that still count, and a process that starts again is another owner.
      isObsolete: (text) => writerOf(text) === context.self,
      recordChanged: (id, isDropped) => this.#recordChanged(id, isDropped),
      valueChanged: (id) => this.#refresh(id.slice(writerLength)),
    });
  }

  /** The keys that have a value. */
  keys(): IterableIterator<string> {
    return this.#live.keys();
  }

  /** The set that gives the key its value, if it has one. */
  live(key: string): string | undefined {
    return this.#live.size === 0 ? undefined : this.#live.get(key);
  }

  /** The latest `liveUntil` among the living owners. */
  liveUntil(key: string): number {
    const living = (this.#ownersOf.get(key) ?? none).filter((owner) => this.owners.isAlive(owner));
    return Math.max(0, ...living.map((owner) => this.table.liveUntil(owner + key)));
  }

  /** Whether this process has tied the key, even if it has deleted it since. */
  isOwn(key: string): boolean {
    return this.owners.keysOf(this.#context.self)?.has(key) === true;
  }

  write(key: string, text: string): void {
    this.table.write(this.#context.self + key, text);
  }

  merge(id: string, text: string): void {
    const owner = id.slice(0, writerLength);
    if (owner !== writerOf(text)) throw notARecord(text);
    // Only its owner postpones a tie, which ends when that leaves.
    if (this.owners.admit(owner, text)) this.table.merge(id, text, otherTime);
  }

  /** Drops the records of a key that are older than this write. */
  dropBefore(key: string, text: string): void {
    if (this.#ownersOf.size === 0) return;
    for (const owner of this.#ownersOf.get(key) ?? none)
      if (this.table.textOf(owner + key)! < text) this.table.drop(owner + key);
  }

  #recordChanged(id: string, isDropped: boolean): void {
    const owner = id.slice(0, writerLength);
    const key = id.slice(writerLength);
    const owners = (this.#ownersOf.get(key) ?? none).filter((other) => other !== owner);
    const keys = this.owners.keysOf(owner)!;
    if (isDropped) keys.delete(key);
    else {
      keys.add(key);
      owners.push(owner);
    }
    if (owners.length > 0) this.#ownersOf.set(key, owners);
    else this.#ownersOf.delete(key);
    this.#context.changed({ tree: tiedTree, key: id, isDropped });
  }

  #refresh(key: string): void {
    let latest: string | undefined;
    for (const owner of this.#ownersOf.get(key) ?? none) {
      const text = this.owners.isAlive(owner) ? this.table.live(owner + key) : undefined;
      if (text !== undefined && (latest === undefined || text > latest)) latest = text;
    }
    const before = this.#live.get(key);
    if (latest === before) return;
    if (latest === undefined) this.#live.delete(key);
    else this.#live.set(key, latest);
    this.#context.valueChanged(key, before, latest);
  }
}
