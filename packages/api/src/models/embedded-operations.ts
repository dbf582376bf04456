import type { Embedder } from '@engram/embedder';
import {
  idOfDraft,
  itemKey,
  optionsOfItems,
  type BatchResult,
  type Caller,
  type MemoryOperations,
  type OperationsFor,
} from '@engram/engine/internal/node';
import { EngramError, type Log } from '@engram/kernel';
import { backgroundClock, within } from '@engram/kernel/internal/node';
import type { MemoryDraft } from '@engram/memory';
import { analyse } from '@engram/memory/internal/core';

type Parameters1<Name extends keyof MemoryOperations> = Parameters<
  Extract<MemoryOperations[Name], (...given: never[]) => unknown>
>;

/** @param limitMs How long a single text may take. */
type Embed = (
  texts: readonly string[],
  role?: 'question',
  limitMs?: number,
) => Promise<readonly (Float32Array | undefined)[]>;

/** Failures are logged at most once in this interval. */
const toldEveryMs = 60_000;

const textMsMax = 3_000;
/** The model may use this share of a recall's timeout. The rest is for the search, which needs no vector. */
const cueShare = 0.5;

/** The model gets a batch in slices of this size, so it does no more than one for a client that has given up. */
const sliceTexts = 8;
/** A space that is unavailable must not hold up the others of a batch. */
const lookupMsMax = 1_000;

/**
 * A longer cue is a trace, a diff or a description of a task. Its rare words find more than the mean of all its tokens, which would
 * outweigh them, because a memory has only a small share of so many words.
 */
const cueCharactersMax = 400;

/**
 * Gives texts their vectors before they are stored, and cues before they are searched for. Vectors of the client come first. If the
 * model fails, or a space has vectors of another length, texts are stored and found by their words alone.
 *
 * @param namesRequests Whether this node is in a cluster of `namedRequestFormat`.
 */
export function withVectors(
  operationsFor: OperationsFor,
  embedder: Pick<Embedder, 'embed' | 'embedCue'>,
  log: Pick<Log, 'warn'>,
  namesRequests: () => boolean = () => false,
): OperationsFor {
  let toldAtMs = -Infinity;
  const embed: Embed = async (texts, role, limitMs = textMsMax) => {
    try {
      const vectors =
        role === 'question' ? embedder.embedCue(texts[0]!).then((vector) => [vector]) : embedder.embed(texts, role);
      // Clients wait for a single text.
      if (texts.length <= 1 && !(await within(limitMs, vectors, backgroundClock)))
        throw new EngramError('deadline_exceeded', `the model took more than ${limitMs} ms for a text`);
      return await vectors;
    } catch (error) {
      const nowMs = performance.now();
      if (nowMs - toldAtMs >= toldEveryMs) {
        toldAtMs = nowMs;
        log.warn({ reason: (error as Error).message }, 'texts are stored and searched without vectors');
      }
      return texts.map(() => undefined);
    }
  };
  return (caller) => new EmbeddedOperations(operationsFor(caller), caller, embed, namesRequests);
}

const outOfTime: BatchResult = {
  outcome: 'refused',
  error: new EngramError('deadline_exceeded', 'The model did not reach this memory in the time of the request.', {
    hint: 'Send it again. Smaller batches or a longer timeout avoid this.',
  }),
};

class EmbeddedOperations implements MemoryOperations {
  readonly #operations: MemoryOperations;
  readonly #caller: Caller;
  readonly #embed: Embed;
  readonly #namesRequests: () => boolean;
  readonly forget: MemoryOperations['forget'];
  readonly get: MemoryOperations['get'];
  readonly list: MemoryOperations['list'];
  readonly listSpaces: MemoryOperations['listSpaces'];
  readonly space: MemoryOperations['space'];
  readonly patterns: MemoryOperations['patterns'];
  readonly listConflicts: MemoryOperations['listConflicts'];
  readonly decideConflict: MemoryOperations['decideConflict'];
  readonly setSpacePolicy: MemoryOperations['setSpacePolicy'];

  constructor(operations: MemoryOperations, caller: Caller, embed: Embed, namesRequests: () => boolean) {
    this.#operations = operations;
    this.#caller = caller;
    this.#embed = embed;
    this.#namesRequests = namesRequests;
    this.forget = operations.forget.bind(operations);
    this.get = operations.get.bind(operations);
    this.list = operations.list.bind(operations);
    this.listSpaces = operations.listSpaces.bind(operations);
    this.space = operations.space.bind(operations);
    this.patterns = operations.patterns.bind(operations);
    this.listConflicts = operations.listConflicts.bind(operations);
    this.decideConflict = operations.decideConflict.bind(operations);
    this.setSpacePolicy = operations.setSpacePolicy.bind(operations);
  }

  get session(): string | undefined {
    return this.#operations.session;
  }

  get erasure(): MemoryOperations['erasure'] {
    return this.#operations.erasure;
  }

  get staleReason(): string | undefined {
    return this.#operations.staleReason;
  }

  async store(...[draft, options]: Parameters1<'store'>): ReturnType<MemoryOperations['store']> {
    if (draft.embedding !== undefined) return this.#operations.store(draft, options);
    const [embedded] = await this.#withVectors([draft], () => options?.idempotencyKey);
    try {
      return await this.#operations.store(embedded!, options);
    } catch (error) {
      return this.#operations.store(await this.#withoutOwnVector(draft, error), options);
    }
  }

  async storeBatch(...[drafts, options = {}]: Parameters1<'storeBatch'>): ReturnType<MemoryOperations['storeBatch']> {
    const embedded = await this.#whileAwaited(drafts, (at) => itemKey(options, at));
    const results: BatchResult[] = [...(await this.#operations.storeBatch(embedded, options))];
    for (const [at, result] of results.entries()) {
      if (result.outcome !== 'refused' || drafts[at]!.embedding !== undefined) continue;
      const again = await this.#withoutOwnVector(drafts[at]!, result.error).catch(() => undefined);
      if (again === undefined) continue;
      [results[at]] = (await this.#operations.storeBatch([again], optionsOfItems(options, [at]))) as [BatchResult];
    }
    return [...results, ...drafts.slice(embedded.length).map(() => outOfTime)];
  }

  async recall(
    request: Parameters<MemoryOperations['recall']>[0],
  ): Promise<Awaited<ReturnType<MemoryOperations['recall']>>> {
    const { cue, timeoutMs } = request;
    const { text = '' } = cue;
    if (cue.embedding !== undefined || !gainsByVector(text)) return this.#operations.recall(request);
    const beganMs = performance.now();
    const withTimeLeft = (): typeof request =>
      timeoutMs === undefined
        ? request
        : { ...request, timeoutMs: Math.max(1, Math.floor(timeoutMs - (performance.now() - beganMs))) };
    const limitMs = Math.min(textMsMax, Math.ceil(cueShare * (timeoutMs ?? Infinity)));
    const [embedding] = await this.#embed([text], 'question', limitMs);
    if (embedding === undefined) return this.#operations.recall(withTimeLeft());
    try {
      return await this.#operations.recall({ ...withTimeLeft(), cue: { ...cue, embedding } });
    } catch (error) {
      if (!isMismatch(error)) throw error;
      return this.#operations.recall(withTimeLeft());
    }
  }

  /**
   * The drafts with their vectors, as far as the model gets while the client waits. So an abandoned attempt stores the start of its
   * batch, and the retry finds those vectors instead of computing them again.
   */
  async #whileAwaited(
    drafts: readonly MemoryDraft[],
    keyOf: (at: number) => string | undefined,
  ): Promise<readonly MemoryDraft[]> {
    if (drafts.filter(({ embedding }) => embedding === undefined).length <= sliceTexts)
      return this.#withVectors(drafts, keyOf);
    const caller = this.#caller;
    const done: MemoryDraft[] = [];
    for (let mayBeStored = true; done.length < drafts.length;) {
      const [first, beganMs] = [done.length, performance.now()];
      const slice = drafts.slice(first, first + sliceTexts);
      const known: readonly MemoryDraft[] = mayBeStored ? await this.#withStoredVectors(slice) : slice;
      mayBeStored &&= known.some(({ embedding }) => embedding !== undefined);
      done.push(...(await this.#withVectors(known, (at) => keyOf(first + at))));
      if (caller.isGone?.() || caller.signal?.aborted || caller.remainingMs() <= performance.now() - beganMs) break;
    }
    return done;
  }

  async #withStoredVectors(drafts: readonly MemoryDraft[]): Promise<readonly MemoryDraft[]> {
    const lookUp = async (draft: MemoryDraft): Promise<MemoryDraft> => {
      if (draft.id === undefined || draft.embedding !== undefined) return draft;
      const { content, embedding } = await this.#operations.get(draft.space, draft.id);
      return embedding !== undefined && content === draft.content ? { ...draft, embedding } : draft;
    };
    const known = Promise.all(drafts.map((draft) => lookUp(draft).catch(() => draft)));
    return (await within(lookupMsMax, known, backgroundClock)) ? known : drafts;
  }

  /** Returns the same object for a draft that has a vector already, or gets none. */
  async #withVectors(
    drafts: readonly MemoryDraft[],
    keyOf: (at: number) => string | undefined,
  ): Promise<readonly MemoryDraft[]> {
    const without = drafts.filter(({ embedding }) => embedding === undefined);
    if (without.length === 0) return drafts;
    const vectors = new Map(without.map((draft) => [draft, undefined as Float32Array | undefined]));
    for (const [at, vector] of (await this.#embed(without.map(({ content }) => content))).entries())
      vectors.set(without[at]!, vector);
    return drafts.map((draft, at) => {
      const embedding = vectors.get(draft);
      return embedding === undefined ? draft : { ...this.#named(draft, keyOf(at)), embedding };
    });
  }

  /** Keeps the vector of this node out of the id that a cluster derives from a key. */
  #named(draft: MemoryDraft, key: string | undefined): MemoryDraft {
    if (key === undefined || draft.id !== undefined || !this.#namesRequests()) return draft;
    try {
      return { ...draft, id: idOfDraft(draft, key) };
    } catch {
      // The draft has not been validated yet. The engine refuses it, without failing the rest of its batch.
      return draft;
    }
  }

  /**
   * The draft as it can be stored after a refusal that is due to its vector. A memory that is stored again may have got its vector on
   * another machine, whose last bits differ. Throws the refusal if it has another reason.
   */
  async #withoutOwnVector(draft: MemoryDraft, refusal: unknown): Promise<MemoryDraft> {
    if (isMismatch(refusal)) return draft;
    // Under a known key, a draft without a vector matches whichever one is stored.
    if (refusal instanceof EngramError && refusal.code === 'idempotency_conflict') return draft;
    if (!(refusal instanceof EngramError) || refusal.code !== 'id_conflict' || draft.id === undefined) throw refusal;
    const { embedding } = await this.#operations.get(draft.space, draft.id);
    return embedding === undefined ? draft : { ...draft, embedding };
  }
}

/** A cue of stop words is matched literally, but only while it has no vector. */
function gainsByVector(text: string): boolean {
  return text.length <= cueCharactersMax && analyse(text).terms.length > 0;
}

function isMismatch(error: unknown): boolean {
  return error instanceof EngramError && error.code === 'embedding_dimension_mismatch';
}
