import type { MemoryId, SpaceId } from '@engram/kernel';
import type { RecallHit } from '../../core/cue.js';
import type { Memory } from '../../core/memory.js';
import type { StoreHit, StoreRecall } from '../store-contract.js';

/** The record of a hit, as its search saw it. */
export interface HitRecord {
  readonly bytes: number;
  /** Undefined for a damaged record, or one that is no hit after all. */
  decode(): Memory | undefined;
}

interface Ranked {
  readonly space: SpaceId;
  readonly hit: RecallHit;
  bytes: number;
  memory: Memory | 'unread' | 'too-large' | 'damaged';
}

/**
 * The best hits of the spaces that a recall has searched so far, with their memories. A search adds its hits in the turn in which
 * it ends, so no later write can take one away. It keeps at most `limit` hits, and `bytesMax` of their records.
 */
export class BestHits {
  readonly #limit: number;
  readonly #bytesMax: number;
  #ranked: Ranked[] = [];

  constructor(limit: number, bytesMax: number) {
    this.#limit = limit;
    this.#bytesMax = bytesMax;
  }

  /** @param recordOf Undefined if damage has taken the record away. */
  add(space: SpaceId, hits: readonly RecallHit[], recordOf: (id: MemoryId) => HitRecord | undefined): void {
    const worst = this.#ranked[this.#limit - 1];
    const entering = hits
      .map((hit): Ranked => ({ space, hit, bytes: 0, memory: 'unread' }))
      .filter((ranked) => worst === undefined || byRank(ranked, worst) < 0);
    if (entering.length === 0) return;
    this.#ranked = this.#ranked.concat(entering).sort(byRank).slice(0, this.#limit);
    let bytesLeft = this.#bytesMax;
    for (const ranked of this.#ranked) {
      if (ranked.memory === 'too-large' || ranked.memory === 'damaged') continue;
      const record = ranked.memory === 'unread' ? recordOf(ranked.hit.id) : undefined;
      ranked.bytes = record?.bytes ?? ranked.bytes;
      // A smaller one behind it may still fit.
      if (ranked.bytes > bytesLeft) ranked.memory = 'too-large';
      else bytesLeft -= ranked.bytes;
      if (ranked.memory === 'unread') ranked.memory = record?.decode() ?? 'damaged';
    }
  }

  result(missed: readonly SpaceId[]): StoreRecall {
    const hits: StoreHit[] = [];
    const tooLarge: StoreRecall['tooLarge'][number][] = [];
    let confidence = 0;
    for (const { space, hit, memory } of this.#ranked) {
      confidence = Math.max(confidence, hit.confidence);
      if (typeof memory === 'object') hits.push({ memory, ...hit });
      else if (memory === 'too-large') tooLarge.push({ space, ...hit });
    }
    return { hits, tooLarge, missed, confidence };
  }
}

/** The order of the hits of a recall. Equal ones are sorted by space, then by id. */
export function byScore(a: { readonly score: number; readonly confidence: number }, b: typeof a): number {
  return b.score - a.score || b.confidence - a.confidence;
}

function byRank(a: Ranked, b: Ranked): number {
  return byScore(a.hit, b.hit) || compare(a.space, b.space) || compare(a.hit.id, b.hit.id);
}

function compare(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
