/** Applies the rule of `@engram/agents/owners` to a request, on the node that has received it. Other memories pass as they are. */
import { isDeepStrictEqual } from 'node:util';
import { earlierVersionsOf } from '@engram/agents/corrections';
import { originKeys } from '@engram/agents/origins';
import * as owners from '@engram/agents/owners';
import { bestOf, callsAtOnce } from '@engram/agents/repeats/search';
import { inBatches } from '@engram/common/in-batches';
import {
  optionsOfItems,
  refusal,
  unlessAbsent,
  type BatchResult,
  type ErasureOperations,
  type MemoryDraft,
  type MemoryOperations,
  type OperationsFor,
  type RecallAnswer,
} from '@engram/engine/internal/node';
import { EngramError, type MemoryId, type SpaceId } from '@engram/kernel';
import { isMemoryId } from '@engram/kernel/internal/core';
import { distinct } from '@engram/kernel/internal/values';
import type { Memory } from '@engram/memory';
import { metadataKeys } from '@engram/memory/internal/choices';
import { slotOfKey } from '@engram/memory/internal/node';

type Given<Name extends keyof MemoryOperations> = Parameters<
  Extract<MemoryOperations[Name], (...given: never[]) => unknown>
>;
type Answer<Name extends keyof MemoryOperations> = ReturnType<
  Extract<MemoryOperations[Name], (...given: never[]) => unknown>
>;

/** The most that a node reads of `engram_earlier_versions`, and the memory that is superseded directly. */
const replacedMax = 51;

export class OwnedOperations implements MemoryOperations {
  readonly #person: owners.Person;
  readonly #operations: MemoryOperations;
  readonly #isKey: (id: string) => boolean;

  constructor(person: owners.Person, operations: MemoryOperations, isKey: (id: string) => boolean) {
    this.#person = person;
    this.#operations = operations;
    this.#isKey = isKey;
  }

  get session(): string | undefined {
    return this.#operations.session;
  }

  get staleReason(): string | undefined {
    return this.#operations.staleReason;
  }

  store(...[draft, options]: Given<'store'>): Answer<'store'> {
    return this.#concernsOwners(draft) ? this.#storeOwned(draft, options) : this.#operations.store(draft, options);
  }

  storeBatch(...[drafts, options]: Given<'storeBatch'>): Answer<'storeBatch'> {
    if (drafts.some((draft) => this.#concernsOwners(draft))) return this.#storeOwnedBatch(drafts, options);
    return this.#operations.storeBatch(drafts, options);
  }

  async forget(...[space, id, options]: Given<'forget'>): Answer<'forget'> {
    await this.checkForget(space, id);
    return this.#operations.forget(space, id, options);
  }

  async checkForget(space: SpaceId, id: MemoryId): Promise<void> {
    if (!owners.mayChangeAll(this.#person)) this.#mustChange(await this.#stored(space, id));
  }

  get erasure(): ErasureOperations {
    const { erasure } = this.#operations;
    return {
      deleteSpace: (space, request) => erasure.deleteSpace(space, request),
      forgetMatching: async (space, request) => {
        if (!owners.mayChangeAll(this.#person)) await this.#mustChangeMatches(space, request);
        return erasure.forgetMatching(space, request);
      },
    };
  }

  get(space: SpaceId, id: MemoryId): Answer<'get'> {
    return after(this.#operations.get(space, id), (memory) => {
      if (owners.mayRead(this.#person, memory)) return this.#shown(memory);
      throw new EngramError('memory_not_found', `Space ${space} has no memory ${id} for this key.`);
    });
  }

  list(...[space, request]: Given<'list'>): Answer<'list'> {
    return after(this.#operations.list(space, request), (page) => {
      if (!page.memories.some(owners.ownerOf)) return page;
      const memories = page.memories.filter((memory) => owners.mayRead(this.#person, memory));
      return { ...page, memories: memories.map((memory) => this.#shown(memory)) };
    });
  }

  recall(...[request]: Given<'recall'>): Answer<'recall'> {
    const { onImproved } = request;
    const passed = onImproved
      ? { ...request, onImproved: (answer: RecallAnswer) => onImproved(this.#readable(answer)) }
      : request;
    return after(this.#operations.recall(passed), (answer) => {
      const readable = this.#readable(answer);
      const isCrowded = answer.memories.length >= request.limit && readable.memories.length < answer.memories.length;
      return isCrowded ? this.#recallWithoutOthers(passed) : readable;
    });
  }

  listSpaces(...given: Given<'listSpaces'>): Answer<'listSpaces'> {
    return this.#operations.listSpaces(...given);
  }

  space(space: SpaceId): Answer<'space'> {
    return this.#operations.space(space);
  }

  patterns(...given: Given<'patterns'>): Answer<'patterns'> {
    return this.#operations.patterns(...given);
  }

  listConflicts(...given: Given<'listConflicts'>): Answer<'listConflicts'> {
    return this.#operations.listConflicts(...given);
  }

  decideConflict(...given: Given<'decideConflict'>): Answer<'decideConflict'> {
    return this.#operations.decideConflict(...given);
  }

  setSpacePolicy(...given: Given<'setSpacePolicy'>): Answer<'setSpacePolicy'> {
    return this.#operations.setSpacePolicy(...given);
  }

  #concernsOwners(draft: MemoryDraft): boolean {
    if (owners.isOwnable(draft) || draft.metadata?.[metadataKeys.supersedes] !== undefined) return true;
    return this.#checksKey(draft);
  }

  async #storeOwned(given: MemoryDraft, options: Given<'store'>[1]): Answer<'store'> {
    const draft = await this.#owned(given);
    const result = await this.#operations.store(draft, options).catch(async (error: unknown) => {
      const second = await this.#secondTry(draft, error);
      if (second === undefined) throw error;
      return this.#operations.store(second, options);
    });
    return { ...result, memory: this.#shown(result.memory) };
  }

  async #storeOwnedBatch(given: readonly MemoryDraft[], options: Given<'storeBatch'>[1] = {}): Answer<'storeBatch'> {
    const results = new Array<BatchResult>(given.length);
    const send = async (draftAt: (at: number) => Promise<MemoryDraft | undefined>) => {
      const drafts = await inBatches([...given.keys()], callsAtOnce, (at) =>
        draftAt(at).catch((error: unknown) => void (results[at] = refusal(error))),
      );
      const places = [...drafts.keys()].filter((at) => drafts[at] !== undefined);
      const sent = places.map((at) => drafts[at]!);
      const stored = sent.length === 0 ? [] : await this.#operations.storeBatch(sent, optionsOfItems(options, places));
      for (const [index, at] of places.entries()) results[at] = stored[index]!;
      return drafts;
    };
    const byId = new Map<string, { readonly at: number; readonly owned: Promise<MemoryDraft> }>();
    const first = await send((at) => {
      const draft = given[at]!;
      const owned = this.#owned(draft, async (id) => {
        const before = byId.get(`${draft.space}/${id}`);
        return before !== undefined && before.at < at ? before.owned.catch(() => undefined) : undefined;
      });
      if (draft.id !== undefined) byId.set(`${draft.space}/${draft.id}`, { at, owned });
      return owned;
    });
    await send(async (at) => {
      const result = results[at]!;
      return result.outcome === 'refused' && first[at] ? this.#secondTry(first[at], result.error) : undefined;
    });
    return results.map((each) => (each.outcome === 'refused' ? each : { ...each, memory: this.#shown(each.memory) }));
  }

  /**
   * @param inBatch The draft with this id that comes before it in its batch, with its owner.
   * @throws EngramError `forbidden` if the draft would replace somebody else's memory, or a shared one by a personal one
   */
  async #owned(draft: MemoryDraft, inBatch?: (id: string) => Promise<MemoryDraft | undefined>): Promise<MemoryDraft> {
    if (!this.#concernsOwners(draft)) return draft;
    const [olderId, ...earlierIds] = earlierVersionsOf(draft.metadata).slice(0, replacedMax);
    const older = await this.#stored(draft.space, olderId);
    const replacedAlready = earlierVersionsOf(older?.metadata);
    const others = owners.mayChangeAll(this.#person) ? [] : earlierIds.filter((id) => !replacedAlready.includes(id));
    const slot = this.#checksKey(draft) ? slotOfKey(draft.metadata![metadataKeys.key]) : undefined;
    const alsoIds = slot === undefined ? others : [slot, ...others];
    const also = await inBatches(alsoIds, callsAtOnce, (id) => this.#stored(draft.space, id));
    const replaced = [older, ...also].filter((memory) => memory !== undefined);
    // A put names no memory, so an admin does not mean to correct somebody else's by it.
    const isBlind = slot !== undefined && olderId === undefined && owners.ownerOf(draft) === undefined;
    const person = isBlind && owners.isMeantPersonal(draft) ? { ...this.#person, isAdmin: false } : this.#person;
    for (const memory of replaced) this.#mustChange(memory, person);
    const pending = older === undefined && olderId !== undefined ? await inBatch?.(olderId) : undefined;
    const versions = pending !== undefined && owners.personOf(pending) ? [pending, ...replaced] : replaced;
    const owned = owners.withOwnerOfNew(person, draft, versions, this.#isKey, inBatch !== undefined);
    if (owned !== undefined) return owned;
    // Storing it again changes nothing.
    const stored = await this.#stored(draft.space, draft.id);
    if (stored !== undefined) return owners.withOwner(draft, owners.ownerOf(stored));
    const { id } = replaced.find((memory) => owners.personOf(memory) === undefined)!;
    throw new EngramError('forbidden', `${id} is shared, so a personal memory cannot replace it; nothing was stored.`, {
      hint: 'Store yours as a new memory, without supersedes or under another key. Others can read the shared one until it is forgotten.',
      details: { id },
    });
  }

  /** Whether it is a put that reads what it overwrites. The ordinary puts of programs cost no read. */
  #checksKey(draft: MemoryDraft): boolean {
    if (draft.metadata?.[metadataKeys.key] === undefined || this.#person.ownsAll) return false;
    return this.#person.view !== undefined || owners.isMeantPersonal(draft);
  }

  /**
   * The owner is no part of what was sent, so it is no reason to refuse that. The same memory may be stored already for another
   * owner or for none, and the metadata of a pinned record may have no room for one.
   */
  async #secondTry(draft: MemoryDraft, error: unknown): Promise<MemoryDraft | undefined> {
    if (!(error instanceof EngramError) || !owners.isOwnable(draft)) return undefined;
    const lacksRoom = error.details['field'] === 'metadata' && !owners.isMeantPersonal(draft);
    let second = draft;
    if (error.code === 'id_conflict') {
      const stored = await this.#stored(draft.space, draft.id);
      if (stored !== undefined) second = owners.withOwner(draft, owners.ownerOf(stored));
    } else if (error.code === 'idempotency_conflict' || lacksRoom) second = owners.withOwner(draft, undefined);
    return second === draft ? undefined : second;
  }

  async #stored(space: SpaceId, id: string | undefined): Promise<Memory | undefined> {
    return isMemoryId(id) ? unlessAbsent(() => this.#operations.get(space, id)) : undefined;
  }

  #mustChange(memory: Memory | undefined, person = this.#person): void {
    if (memory === undefined || owners.mayChange(person, memory)) return;
    throw new EngramError('forbidden', `${memory.id} is a personal memory of another key; nothing was changed.`, {
      hint: 'Leave that memory out, or use the key that has stored it, or one with the role admin.',
      details: { id: memory.id },
    });
  }

  /** Leaving them out in silence would pass for a complete erasure. */
  async #mustChangeMatches(space: SpaceId, request: Parameters<ErasureOperations['forgetMatching']>[1]): Promise<void> {
    const { confirm: _, cursor, ...filter } = request;
    const { ofEverybody, ofPerson, ofOthers } = owners.ownerFilters(this.#person.id);
    const asked = { [originKeys.owner]: filter.match?.[originKeys.owner] };
    if (isDeepStrictEqual(asked, ofEverybody) || isDeepStrictEqual(asked, ofPerson)) return;
    const match = { ...filter.match, ...ofOthers };
    let next = cursor;
    do {
      const range = { ...filter, match, limit: 100, embeddings: false, ...(next !== undefined && { after: next }) };
      const page = await unlessAbsent(() => this.#operations.list(space, range)).catch(unlessFilterIsRefused);
      for (const memory of page?.memories ?? []) this.#mustChange(memory);
      next = page?.next;
    } while (next !== undefined);
  }

  /** No filter says "mine or everybody's", so that takes two recalls. */
  async #recallWithoutOthers(request: Given<'recall'>[0]): Promise<RecallAnswer> {
    const { cue, limit } = request;
    const { ofEverybody, ofPerson } = owners.ownerFilters(this.#person.id);
    const answers = await inBatches([ofEverybody, ofPerson], callsAtOnce, async (match) =>
      this.#operations.recall({ ...request, cue: { ...cue, match: { ...cue.match, ...match } } }),
    );
    const hits = distinct(
      answers.flatMap(({ memories }) => memories),
      ({ memory }) => memory.id,
    );
    return this.#readable({
      ...(answers.find(({ partial }) => partial) ?? answers[0]!),
      memories: bestOf(hits, limit),
    });
  }

  #readable(answer: RecallAnswer): RecallAnswer {
    if (!answer.memories.some(({ memory }) => owners.ownerOf(memory))) return answer;
    const hits = answer.memories.filter(({ memory }) => owners.mayRead(this.#person, memory));
    return { ...answer, memories: hits.map((hit) => ({ ...hit, memory: this.#shown(hit.memory) })) };
  }

  #shown(memory: Memory): Memory {
    return owners.asSeenBy(this.#person, memory);
  }
}

const soleOwner: owners.Person = { id: undefined, isAdmin: true, ownsAll: true, view: 'own' };

/** For a node without keys. Its directory may have had some, and its agents own what those have stored. */
export function withOneOwner(operationsFor: OperationsFor): OperationsFor {
  return (caller) => {
    const operations = operationsFor(caller);
    const isAgent = caller.header(owners.ownersHeader) === 'own';
    return isAgent ? new OwnedOperations(soleOwner, operations, () => false) : operations;
  };
}

/** A read that the engine answers at once stays synchronous. */
function after<Value, Result>(
  value: Value | Promise<Value>,
  use: (value: Value) => Result | Promise<Result>,
): Result | Promise<Result> {
  return value instanceof Promise ? value.then(use) : use(value);
}

/** The forget itself says what is wrong with a filter. A cluster below format 4 refuses `match`. */
function unlessFilterIsRefused(error: unknown): undefined {
  if (!(error instanceof EngramError) || !['invalid_argument', 'precondition_failed'].includes(error.code)) throw error;
}
