import { EngramError, type Clock, type MemoryId, type SpaceId } from '@engram/kernel';
import { pinnedTag, type Memory, type MemoryStore } from '@engram/memory';
import { eachInTurns, paceOn, type Pace } from './pace.js';

export interface ExpiryOptions {
  readonly store: Pick<MemoryStore, 'expired' | 'generationOf' | 'lifetimes' | 'list'>;
  /** Whether this node takes the writes of a space. The others receive what it forgets. */
  readonly leads: (space: SpaceId) => boolean;
  readonly forget: (space: SpaceId, id: MemoryId) => Promise<unknown>;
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

/** Memories that are forgotten together. They leave the index in one turn, which takes longer the larger their space is. */
export const pageMax = 64;

/**
 * Forgets the memories whose own time has come, and those of spaces whose policy has a time to live. They are forgotten like any others: through the log, on all replicas.
 * A space is read once, and then not before its next memory expires.
 */
export class Expiry {
  readonly #options: ExpiryOptions;
  readonly #visits = new Map<SpaceId, Visit>();
  #lastMs = -Infinity;
  #stopped = false;

  constructor(options: ExpiryOptions) {
    this.#options = options;
  }

  stop(): void {
    this.#stopped = true;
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
    let forgotten = 0;
    let failure: unknown;
    const pace = paceOn(this.#options.clock);
    const due = [...store.expired(nowMs)].map(([space, ids]) => [space, ids, store.generationOf?.(space)] as const);
    for (const [space, ids, generation] of due) {
      if (pace.isDue) await pace.step();
      // Once the space is deleted, its ids may belong to other memories.
      const goesOn = (): boolean => leads(space) && !this.#stopped && store.generationOf?.(space) === generation;
      try {
        for (let at = 0; at < ids.length && goesOn(); at += pageMax)
          forgotten += await this.#forget(space, ids.slice(at, at + pageMax));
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
      try {
        const { forgotten: here, nextMs } = await this.#expire(space, nowMs - ttlMs, pace);
        forgotten += here;
        // What is stored from now on expires later than this.
        this.#visits.set(space, { ttlMs, atMs: Math.min(nextMs, nowMs) + ttlMs });
      } catch (error) {
        failure ??= error;
      }
    }
    if (failure !== undefined) throw failure;
    return forgotten;
  }

  /** Forgets what was stored until then. Returns when the oldest of the others was stored. */
  async #expire(
    space: SpaceId,
    untilMs: number,
    pace: Pace,
  ): Promise<{ readonly forgotten: number; readonly nextMs: number }> {
    let forgotten = 0;
    let nextMs = Infinity;
    for (let after: MemoryId | undefined; !this.#stopped; ) {
      const page = this.#options.store.list(space, {
        limit: pageMax,
        skipsDamaged: true,
        ...(after !== undefined && { after }),
      });
      const others = page.memories.filter(({ tags }) => !tags.includes(pinnedTag));
      const [due, later] = [others.filter(isDue), others.filter((memory) => !isDue(memory))];
      for (const { storedAtMs } of later) nextMs = Math.min(nextMs, storedAtMs);
      forgotten += await this.#forget(
        space,
        due.map(({ id }) => id),
      );
      if (page.next === undefined) break;
      after = page.next;
      await pace.step();
    }
    return { forgotten, nextMs };

    function isDue({ storedAtMs }: Memory): boolean {
      return storedAtMs <= untilMs;
    }
  }

  /** Together, because they share a write to the disk. */
  async #forget(space: SpaceId, ids: readonly MemoryId[]): Promise<number> {
    return (await Promise.all(ids.map((id) => this.#options.forget(space, id)))).length;
  }
}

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
