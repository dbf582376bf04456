import type { Operation } from '@engram/memory';
import { isVersion, slotOf } from '@engram/memory/internal/node';
import type { MemoryId, SpaceId } from '@engram/kernel';
import { assert } from '@engram/kernel/internal/core';
import { TextMap } from '@engram/kernel/internal/text-map';

/** The locks that one write needs. All that it does not share must be free. */
export interface Claims {
  /** Keys that other writes must wait for: the id, the idempotency key, the dimension of the space. */
  readonly locks: readonly string[];
  /** Further ones, which it holds together with other puts of its key. */
  readonly shared?: { readonly turn: SharedTurn; readonly locks: readonly string[] } | undefined;
}

/** What all puts of a shared turn derive their versions from. */
export interface TurnTerms {
  /** The latest version when the turn began. A quorum has it. */
  readonly base: MemoryId | undefined;
  readonly epoch: number;
  readonly generation: number;
}

/** A turn keeps a lock for each of its versions. */
const putsOfTurnMax = 4_096;

/** The locks of writes that succeed or fail together. Others rarely wait for them, so the promise is created only then. */
export class LockSet {
  readonly #held: TextMap<string, LockSet>;
  readonly #claims: string[] = [];
  #turns: SharedTurn[] | undefined;
  #landed: Promise<void> | undefined;
  #settle: (() => void) | undefined;

  constructor(held: TextMap<string, LockSet>) {
    this.#held = held;
  }

  get landed(): Promise<void> {
    return (this.#landed ??= new Promise((resolve) => (this.#settle = resolve)));
  }

  protected get isAwaited(): boolean {
    return this.#landed !== undefined;
  }

  /** Takes the locks of a write. */
  take({ locks, shared }: Claims): this {
    if (shared) {
      shared.turn.enter(shared.locks);
      (this.#turns ??= []).push(shared.turn);
    }
    return this.acquire(locks);
  }

  /** Takes locks on keys that are free. */
  acquire(claims: readonly string[]): this {
    for (const claim of claims) {
      this.#claims.push(claim);
      this.#held.set(claim, this);
    }
    return this;
  }

  readonly release = (): void => {
    for (const claim of this.#claims) this.#held.delete(claim);
    if (this.#turns) for (const turn of this.#turns) turn.leave();
    this.#settle?.();
  };
}

/**
 * The locks of a key while unconditional puts of it are in flight together. They are released when the last of these has succeeded
 * or failed. Once another write waits for them, no further put may join, so that write cannot starve.
 */
export class SharedTurn extends LockSet {
  readonly terms: TurnTerms;
  #entered = 0;
  #left = 0;

  constructor(held: TextMap<string, LockSet>, terms: TurnTerms) {
    super(held);
    this.terms = terms;
  }

  get hasBegun(): boolean {
    return this.#entered > 0;
  }

  get isOpen(): boolean {
    return !this.isAwaited && this.#entered < putsOfTurnMax;
  }

  enter(claims: readonly string[]): void {
    assert(!this.hasBegun || this.#left < this.#entered, 'no put joins a turn that has ended');
    this.#entered++;
    this.acquire(claims);
  }

  leave(): void {
    if (++this.#left === this.#entered) this.release();
  }
}

/**
 * Locks on the ids and keys that a write in flight is about to take. A second write with the same key waits until
 * the first one has succeeded or failed. The queue of the log bounds the number of locks.
 */
export class KeyLocks {
  readonly #held = new TextMap<string, LockSet>();

  /** Resolves when the write that holds the key has succeeded or failed. Undefined when the key is free. */
  whenReleased(claim: string): Promise<void> | undefined {
    return this.#held.get(claim)?.landed;
  }

  /** Like `whenReleased`, for the first of these keys that is held. Undefined when all are free. */
  firstHeld(claims: readonly string[]): Promise<void> | undefined {
    const held = claims.find((claim) => this.#held.has(claim));
    return held === undefined ? undefined : this.whenReleased(held);
  }

  /** Takes locks on keys that are free. The returned function releases them. */
  acquire(claims: readonly string[]): () => void {
    return this.newSet().acquire(claims).release;
  }

  /** A set without locks. @internal */
  newSet(): LockSet {
    return new LockSet(this.#held);
  }

  /** A turn that no put has entered yet. @internal */
  newTurn(terms: TurnTerms): SharedTurn {
    return new SharedTurn(this.#held, terms);
  }

  /** The turn that holds a lock, if it is shared. @internal */
  turnOf(claim: string): SharedTurn | undefined {
    const holder = this.#held.get(claim);
    return holder instanceof SharedTurn ? holder : undefined;
  }

  /** Resolves when every lock that is held now has been released. */
  async settled(): Promise<void> {
    await Promise.all(Array.from(this.#held.values(), ({ landed }) => landed));
  }
}

/**
 * An id is locked in all spaces at once. Two spaces rarely write the same id at the same time, and a key that joins
 * space and id would cost time in every store.
 */
export function idLock(id: MemoryId): string {
  return id;
}

/** The key as the store knows it, after its space and a slash. No id contains a slash, and no other lock has one. */
export function idempotencyLock(key: string): string {
  return key;
}

/** The right to set the dimension of the vectors in a space. */
export function dimensionLock(space: SpaceId): string {
  return `vector ${space}`;
}

/** The right to write the next version of a key. Many spaces may have the same key. */
export function slotLock(space: SpaceId, slot: MemoryId): string {
  return `${slot} ${space}`;
}

export function recordLock(space: SpaceId, id: MemoryId): string {
  return isVersion(id) ? slotLock(space, slotOf(id)) : idLock(id);
}

export function policyLock(space: SpaceId): string {
  return `policy ${space}`;
}

/** The lock of what an operation changes. */
export function lockOf(operation: Operation): string {
  switch (operation.kind) {
    case 'store':
    case 'conflict':
      return recordLock(operation.memory.space, operation.memory.id);
    case 'forget':
      return recordLock(operation.space, operation.id);
    case 'set-space-policy':
    case 'delete-space':
      return policyLock(operation.space);
  }
}
