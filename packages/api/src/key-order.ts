import {
  keyWrittenBy,
  PutVersions,
  refusalAfter,
  type BatchResult,
  type MemoryDraft,
} from '@engram/engine/internal/node';

interface Group {
  readonly keys: ReadonlySet<string | undefined>;
  readonly stored: Promise<unknown>;
}

/** Keeps the puts of each key in order, while the groups of one request overlap. A group waits only for those that share a key. */
export class KeyOrder {
  readonly #inProgress = new Set<Group>();
  /** By key, the result of a put that follows a failed one. */
  readonly #refusals: Map<string | undefined, BatchResult> | undefined;
  readonly #repeated = new PutVersions();

  /**
   * @param isRepeatable Whether the client may repeat the whole request under its idempotency key. That stores only the items that
   *   have failed, so no later group may put their keys.
   */
  constructor(isRepeatable = false) {
    this.#refusals = isRepeatable ? new Map() : undefined;
  }

  /** Must be called in the order of the groups. */
  async store(
    drafts: readonly MemoryDraft[],
    store: () => Promise<readonly BatchResult[]>,
  ): Promise<readonly BatchResult[]> {
    const keyByItem = drafts.map(keyWrittenBy);
    const keys = new Set(keyByItem);
    keys.delete(undefined);
    if (keys.size === 0) return store();
    const earlier = [...this.#inProgress].filter((group) => keyByItem.some((key) => group.keys.has(key)));
    const stored = this.#storeAfter(earlier, keyByItem, store);
    const group = { keys, stored };
    this.#inProgress.add(group);
    try {
      return await stored;
    } finally {
      this.#inProgress.delete(group);
    }
  }

  async #storeAfter(
    earlier: readonly Group[],
    keyByItem: readonly (string | undefined)[],
    store: () => Promise<readonly BatchResult[]>,
  ): Promise<readonly BatchResult[]> {
    if (earlier.length > 0) await Promise.all(earlier.map(({ stored }) => stored));
    const refusals = this.#refusals;
    if (refusals === undefined) return store();
    // The idempotency key of an item contains its place in the batch, so a group is stored or refused in one piece.
    const failedKey = keyByItem.find((key) => refusals.has(key));
    const results = failedKey === undefined ? await store() : keyByItem.map(() => refusals.get(failedKey)!);
    for (const [index, key] of keyByItem.entries()) {
      const refusal = key === undefined ? undefined : refusalAfter(results[index]);
      if (refusal) refusals.set(key, refusal);
    }
    return results.map((result, index) =>
      result.outcome === 'already-stored' ? this.#repeated.checked(keyByItem[index], result) : result,
    );
  }
}
