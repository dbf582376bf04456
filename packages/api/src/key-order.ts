/**
 * The puts of one request take effect in their order for each key. This is the only place that knows it: a call of `storeBatch` gets
 * each key at most once, so the layers below may split, reorder and retry its items.
 *
 * A store keeps only the latest version of a key. So a put that a later one replaces in any case is *absorbed*: it is checked but not
 * written, and shares the fate of that one. Other puts of one key are written in consecutive rounds.
 */
import { hasKey, refusal, slotWrittenBy, type BatchResult, type MemoryDraft } from '@engram/engine/internal/node';
import { EngramError } from '@engram/kernel';
import { LongWork } from '@engram/kernel/internal/node';
import { completeDraft, isLater, supersededBy, versionBefore, versionZero } from '@engram/memory/internal/node';
import { groupBy } from '@engram/common/group-by';

/** An item that can be passed to the engine, or the reason why it cannot. */
export type Checked = { readonly draft: MemoryDraft } | { readonly error: EngramError };

/** Stores drafts in any order. `places` has their indexes among the items. */
export type StoreRound = (drafts: readonly MemoryDraft[], places: readonly number[]) => Promise<readonly BatchResult[]>;

interface Item {
  readonly place: number;
  readonly draft: MemoryDraft;
  /** With its space. Undefined unless the item is a put of a valid key. */
  readonly key: string | undefined;
  /** The put that is written before this one. */
  previous: Item | undefined;
  absorbedBy: Item | undefined;
  round: number;
}

interface Batch {
  readonly keys: ReadonlySet<string | undefined>;
  readonly stored: Promise<unknown>;
}

/** One for each request. The batches of a stream may overlap, and one waits only for those with which it shares a key. */
export class KeyOrder {
  readonly #inProgress = new Set<Batch>();

  /** Must be called in the order of the batches. Rejects only if the first round does. */
  async store(given: readonly Checked[], store: StoreRound): Promise<BatchResult[]> {
    const results = new Array<BatchResult>(given.length);
    const items: Item[] = [];
    for (const [place, item] of given.entries()) {
      if ('draft' in item) items.push(itemOf(item.draft, place));
      else results[place] = refusal(item.error);
    }
    const puts = items.filter(({ key }) => key !== undefined);
    const keys = new Set(puts.map(({ key }) => key));
    const earlier = [...this.#inProgress].filter((batch) => puts.some(({ key }) => batch.keys.has(key)));
    const storeAfterEarlier = async (): Promise<void> => {
      if (keys.size < puts.length) await plan(puts, results);
      if (earlier.length > 0) await Promise.all(earlier.map(({ stored }) => stored));
      await storeRounds(items, results, store);
    };
    const batch = { keys, stored: storeAfterEarlier() };
    this.#inProgress.add(batch);
    await batch.stored.finally(() => this.#inProgress.delete(batch));
    return results;
  }
}

function itemOf(draft: MemoryDraft, place: number): Item {
  return { place, draft, key: keyWrittenBy(draft), previous: undefined, absorbedBy: undefined, round: 0 };
}

function keyWrittenBy(draft: MemoryDraft): string | undefined {
  try {
    return hasKey(draft) ? `${slotWrittenBy(draft)} ${draft.space}` : undefined;
  } catch (error) {
    if (error instanceof EngramError) return undefined;
    throw error;
  }
}

/** Gives each put a refusal, the put that absorbs it, or its round. */
async function plan(all: readonly Item[], results: BatchResult[]): Promise<void> {
  const work = new LongWork();
  for (const puts of groupBy(all, ({ key }) => key)) {
    if (puts.length === 1) continue;
    // Only the primary can judge the length of a vector, so a put shares the fate of one with the same length.
    const lastByLength = new Map<number | undefined, Item>();
    const written: Item[] = [];
    for (const put of puts.toReversed()) {
      if (work.isDue) await work.step();
      const { draft, place } = put;
      if (dependsOnKey(draft)) lastByLength.clear();
      else {
        try {
          completeDraft(draft, versionZero(slotWrittenBy(draft)), 0);
        } catch (error) {
          results[place] = refusal(error);
          continue;
        }
        put.absorbedBy = lastByLength.get(draft.embedding?.length);
        if (put.absorbedBy) continue;
        lastByLength.set(draft.embedding?.length, put);
      }
      written.push(put);
    }
    for (const [round, put] of written.reverse().entries()) {
      put.round = round;
      put.previous = written[round - 1];
    }
  }
}

/** The outcome of an import or a correction depends on the puts before it. */
const dependsOnKey = (draft: MemoryDraft): boolean => draft.id !== undefined || supersededBy(draft) !== undefined;

async function storeRounds(items: readonly Item[], results: BatchResult[], store: StoreRound): Promise<void> {
  const written = items.filter(({ place, absorbedBy }) => results[place] === undefined && absorbedBy === undefined);
  // A round first occurs after the one before it.
  for (const [round, all] of groupBy(written, (item) => item.round).entries()) {
    const due: Item[] = [];
    for (const item of all) {
      const before = item.previous && results[item.previous.place];
      if (before?.outcome === 'refused' && before.error.retryable) results[item.place] = refusalAfter(before.error);
      else due.push(item);
    }
    if (due.length === 0) continue;
    const drafts = due.map(({ draft }) => draft);
    const places = due.map(({ place }) => place);
    const stored = await store(drafts, places).catch((error: unknown) => {
      if (round === 0) throw error;
      return drafts.map(() => refusal(error));
    });
    for (const [at, item] of due.entries())
      results[item.place] = isOvertaken(item, stored[at]!, results) ? overtaken() : stored[at]!;
  }
  const work = new LongWork();
  for (const { place, draft, absorbedBy } of items) {
    if (absorbedBy === undefined) continue;
    results[place] = absorbed(draft, results[absorbedBy.place]!, absorbedBy.place - place);
    if (work.isDue) await work.step();
  }
}

/** An absorbed put gets an earlier version than its successor, which counts as replaced like any other. */
function absorbed(draft: MemoryDraft, successor: BatchResult, distance: number): BatchResult {
  if (successor.outcome === 'refused') return successor;
  const { id, storedAtMs } = successor.memory;
  return { ...successor, memory: completeDraft(draft, versionBefore(id, distance), storedAtMs) };
}

/** A put is not made after one that may still happen, by itself or in a retry: that one would replace it. */
function refusalAfter({ code, details: { indeterminate: _, ...details } }: EngramError): BatchResult {
  const message = 'This item was not stored, because an earlier put in its batch has failed.';
  return refusal(new EngramError(code, message, { hint: 'Send the refused items again, in their order.', details }));
}

/** Whether an earlier attempt of the batch has stored the item, and a put before it was stored only after that. */
function isOvertaken({ previous }: Item, result: BatchResult, results: readonly BatchResult[]): boolean {
  if (result.outcome !== 'already-stored') return false;
  for (let put = previous; put !== undefined; put = put.previous) {
    const before = results[put.place]!;
    if (before.outcome !== 'refused') return isLater(before.memory.id, result.memory.id);
  }
  return false;
}

function overtaken(): BatchResult {
  const message = 'An earlier put in this batch was repeated, and has replaced this item.';
  const hint = 'Send the refused items again, in their order and under another idempotency key.';
  return refusal(new EngramError('version_conflict', message, { hint }));
}
