/**
 * The puts of one batch take effect in their order for each key. So a put is not made after an earlier one of its key that may
 * still happen, by itself or in a retry: that one would replace it.
 */
import { EngramError, type MemoryId } from '@engram/kernel';
import type { MemoryDraft } from '@engram/memory';
import { isLater } from '@engram/memory/internal/node';
import type { BatchResult } from '../engine/engine-types.js';
import { slotLock } from '../engine/key-locks.js';
import { hasKey, slotWrittenBy } from './keyed-writes.js';

type Refused = Extract<BatchResult, { outcome: 'refused' }>;

/** Names the key that a draft writes, with its space. Undefined if it has no key, or an invalid one. */
export function keyWrittenBy(draft: MemoryDraft): string | undefined {
  try {
    return hasKey(draft) ? slotLock(draft.space, slotWrittenBy(draft)) : undefined;
  } catch (error) {
    if (error instanceof EngramError) return undefined;
    throw error;
  }
}

/** The result of a put that must not follow one with the given result. Undefined if it may follow. */
export function refusalAfter(earlier: BatchResult | undefined): Refused | undefined {
  if (earlier?.outcome !== 'refused' || !earlier.error.retryable) return undefined;
  const { indeterminate: _, ...details } = earlier.error.details;
  const message = 'This item was not stored, because an earlier put in its batch has failed.';
  const hint = 'Send the refused items again, in their order.';
  return { outcome: 'refused', error: new EngramError(earlier.error.code, message, { hint, details }) };
}

/** Which items of a batch write the same key. */
export class PutOrder {
  /** By item. */
  readonly keys: readonly (string | undefined)[];
  /** By item, the last one before it with the same key. */
  readonly #previous = new Map<number, number | undefined>();

  constructor(drafts: readonly MemoryDraft[]) {
    this.keys = drafts.map(keyWrittenBy);
    const lastOfKey = new Map<string, number>();
    for (const [index, key] of this.keys.entries()) {
      if (key === undefined) continue;
      this.#previous.set(index, lastOfKey.get(key));
      lastOfKey.set(key, index);
    }
  }

  /** Undefined if the item may be stored. The earlier items of its key must have their results. */
  refusalOf(index: number, results: readonly BatchResult[]): Refused | undefined {
    let earlier = this.#previous.get(index);
    while (earlier !== undefined && results[earlier]?.outcome === 'refused') {
      const refusal = refusalAfter(results[earlier]);
      if (refusal) return refusal;
      earlier = this.#previous.get(earlier);
    }
    return undefined;
  }

  /** The results, with a refusal for each item that an earlier one has replaced. */
  checked(results: readonly BatchResult[]): readonly BatchResult[] {
    const versions = new PutVersions();
    return results.map((result, index) => versions.checked(this.keys[index], result));
  }
}

/** A stream can have any number of keys. */
const rememberedKeysMax = 65_536;

/**
 * Finds the puts of a batch that an earlier one has replaced. That happens if an attempt of the batch stores only its first puts, at
 * a primary that lacks the attempt before it.
 */
export class PutVersions {
  readonly #latest = new Map<string, MemoryId>();

  /** Must be called in the order of the items. Returns the result, or a refusal in its place. */
  checked(key: string | undefined, result: BatchResult): BatchResult {
    if (key === undefined || result.outcome === 'refused') return result;
    const before = this.#latest.get(key);
    if (result.outcome === 'already-stored' && before && isLater(before, result.memory.id)) return overtaken();
    if (this.#latest.size === rememberedKeysMax) this.#latest.clear();
    this.#latest.set(key, result.memory.id);
    return result;
  }
}

function overtaken(): Refused {
  const message = 'An earlier put in this batch was repeated, and has replaced this item.';
  const hint = 'Send the refused items again, in their order and under another idempotency key.';
  return { outcome: 'refused', error: new EngramError('version_conflict', message, { hint }) };
}
