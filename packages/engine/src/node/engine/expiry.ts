import { EngramError, type Clock, type MemoryId, type SpaceId } from '@engram/kernel';
import { pinnedTag, type Memory } from '@engram/memory';
import type { CompleteStore } from '@engram/memory/internal/store';
import { expiryOf } from '@engram/memory/core';
import { eachInTurns, paceOn, type Pace } from './pace.js';

/** Why memories are to be forgotten. It may have lapsed by the time that their forgets can be appended. */
export interface ExpiryReason {
  readonly generation: number;
  /** The time to live of the space. Absent for memories that name their own time. */
  readonly ttlMs?: number;
  isDue(memory: Memory): boolean;
}

export interface ExpiryOptions {
  readonly store: Pick<CompleteStore, 'expired' | 'generationOf' | 'lifetimes' | 'storedUntil'>;
  /** Whether this node takes the writes of a space. The others receive what it forgets. */
  readonly leads: (space: SpaceId) => boolean;
  /** Resolves to the number of memories that were forgotten, or to undefined if the reason does not hold. */
  readonly forget: (space: SpaceId, ids: readonly MemoryId[], reason: ExpiryReason) => Promise<number | undefined>;
  /** Nothing expires while it is true. */
  readonly isRestoring: () => Promise<boolean>;
  /** The time of day. Undefined while the clock is in doubt: nothing expires then. */
  readonly believedMs: () => Promise<number | undefined>;
  /** Only in virtual time. */
  readonly clock?: Clock | undefined;
}

/** When to look at a space again, unless its policy changes. */
interface Visit {
  readonly ttlMs: number;
  readonly atMs: number;
}

/** Memories that are forgotten together. They leave the index in one turn. */
export const pageMax = 64;

/**
 * Forgets the memories whose own time has come, and those of spaces whose policy has a time to live. They are forgotten like any others: through the log, on all replicas.
 * A space is not visited again before its next memory expires.
 */
export class Expiry {
  readonly #options: ExpiryOptions;
  readonly #visits = new Map<SpaceId, Visit>();
  #lastMs = -Infinity;
  #stopped = false;
  #forgotten = 0;
  #awaitsRestore = false;

  constructor(options: ExpiryOptions) {
    this.#options = options;
  }

  /** Whether the last round left memories that are due, because a restore has not ended. */
  get awaitsRestore(): boolean {
    return this.#awaitsRestore;
  }

  stop(): void {
    this.#stopped = true;
  }

  /** Must be called when memories were written that may be older than those of the last visit, as by a restore. */
  revisit(space: SpaceId): void {
    this.#visits.delete(space);
  }

  /**
   * Returns how many memories were forgotten. A space whose writes fail is tried again in the next round, and does not hold up the
   * others. Throws its error at the end.
   */
  async round(): Promise<number> {
    const { store, leads } = this.#options;
    const nowMs = await this.#options.believedMs();
    if (nowMs === undefined || this.#stopped) return 0;
    // Visits that were planned by a clock that was ahead would come too late.
    if (nowMs < this.#lastMs) this.#visits.clear();
    this.#lastMs = nowMs;
    [this.#forgotten, this.#awaitsRestore] = [0, false];
    let failure: unknown;
    const pace = paceOn(this.#options.clock);
    const isDue = (memory: Memory): boolean => !isPinned(memory) && (expiryOf(memory) ?? Infinity) <= nowMs;
    const due = [...store.expired(nowMs)].map(([space, ids]) => [space, ids, this.#generationOf(space)] as const);
    for (const [space, ids, generation] of due) {
      if (pace.isDue) await pace.step();
      try {
        for (let at = 0; at < ids.length; at += pageMax)
          if (!(await this.#forget(space, ids.slice(at, at + pageMax), { generation, isDue }))) break;
      } catch (error) {
        failure ??= error;
      }
    }
    const { lifetimes } = store;
    await eachInTurns(this.#visits.keys(), pace, (space) => {
      if (!lifetimes.has(space) || !leads(space)) this.#visits.delete(space);
    });
    for (const [space, ttlMs] of lifetimes) {
      if (pace.isDue) await pace.step();
      const known = this.#visits.get(space);
      if (!leads(space) || (known?.ttlMs === ttlMs && known.atMs > nowMs)) continue;
      const visit = { ttlMs, atMs: -Infinity };
      this.#visits.set(space, visit);
      try {
        const nextMs = await this.#expire(space, ttlMs, nowMs, pace);
        // What is stored from now on expires later than this.
        if (nextMs !== undefined) visit.atMs = Math.min(nextMs, nowMs) + ttlMs;
      } catch (error) {
        failure ??= error;
      }
    }
    if (failure !== undefined) throw failure;
    return this.#forgotten;
  }

  /** Forgets what has outlived `ttlMs`. Returns when the oldest of the others was stored, or undefined if it had to stop. */
  async #expire(space: SpaceId, ttlMs: number, nowMs: number, pace: Pace): Promise<number | undefined> {
    const isDue = (memory: Memory): boolean => !isPinned(memory) && memory.storedAtMs <= nowMs - ttlMs;
    const reason = { generation: this.#generationOf(space), ttlMs, isDue };
    let nextMs = Infinity;
    const pages = this.#options.store.storedUntil(space, nowMs - ttlMs, pageMax);
    while (!this.#stopped) {
      const page = pages.next();
      if (page.done === true) return Math.min(nextMs, page.value);
      const memories = page.value;
      for (const memory of memories)
        if (!isPinned(memory) && !isDue(memory)) nextMs = Math.min(nextMs, memory.storedAtMs);
      const ids = memories.filter(isDue).map(({ id }) => id);
      if (ids.length > 0 && !(await this.#forget(space, ids, reason))) break;
      if (memories.length === pageMax || pace.isDue) await pace.step();
    }
    return undefined;
  }

  /** One step. Returns whether the next one may follow. */
  async #forget(space: SpaceId, ids: readonly MemoryId[], reason: ExpiryReason): Promise<boolean> {
    const { leads, isRestoring, forget } = this.#options;
    if (this.#stopped || !leads(space)) return false;
    this.#awaitsRestore ||= await isRestoring();
    const forgotten = this.#awaitsRestore ? undefined : await forget(space, ids, reason);
    this.#forgotten += forgotten ?? 0;
    return forgotten !== undefined;
  }

  #generationOf(space: SpaceId): number {
    return this.#options.store.generationOf(space);
  }
}

const isPinned = ({ tags }: Memory): boolean => tags.includes(pinnedTag);

/** A shorter time to live would forget memories before anybody can recall them, and is most likely a mistake. */
const lifetimeMsMin = 1_000;

/** @throws EngramError `invalid_argument` */
export function checkLifetime(ttlMs: number | undefined): void {
  if (ttlMs === undefined || (Number.isSafeInteger(ttlMs) && ttlMs >= lifetimeMsMin)) return;
  throw new EngramError('invalid_argument', `ttl is ${ttlMs} ms; memories must live for a second or longer`, {
    hint: 'Write a duration such as 90d, or leave ttl out: then they never expire.',
    details: { field: 'ttl' },
  });
}
