import { msBetween, OptionsError, plusMs, type Core, type Instant, type Wake } from '@engram/kernel';
import { checkOptions } from '@engram/kernel/internal/core';
import { Cutoff } from './cutoff.js';
import { findInversion, outOfOrder, type Inversion } from './hit-sequence.js';
import { mergeHits, type HitOrder } from './merge-hits.js';
import type { ReplicaRanks } from './replica-ranks.js';
import type { ReplicaTimes } from './replica-times.js';

/** A part of the data. Each of its replicas can answer for the whole part. */
export interface SearchShard {
  readonly name: string;
  /** Names of the replicas, unique among all shards. Preferred ones come first. At least one. */
  readonly replicas: readonly string[];
  /**
   * The machine of each replica. Those on the same one are slow together, and one further question may go to each shard that
   * waits for it. @default each replica is on a machine of its own
   */
  readonly machines?: readonly string[] | undefined;
  /** How much of the data it has, in any unit. Unknown weights count like the mean of the others. */
  readonly weight?: number | undefined;
}

/** What to search for, and until when. */
export interface SearchTerms<Hit, Summary = never> extends HitOrder<Hit> {
  readonly shards: readonly SearchShard[];
  /** The most hits in the answer. */
  readonly limit: number;
  readonly deadline: Instant;
  /** Whether a slow replica is asked beside another one. @default true */
  readonly hedges?: boolean;
  /** Combines the summaries of two shards. It gets the summary of each shard that answers exactly once. */
  readonly mergeSummaries?: ((a: Summary, b: Summary) => Summary) | undefined;
}

const termNames = {
  shards: true,
  limit: true,
  deadline: true,
  order: true,
  key: true,
  hedges: true,
  mergeSummaries: true,
};

/**
 * What happened to a question. `hits` of one replica come best first, in one event or several. A replica fails if they are out of
 * order and end at the limit.
 */
export type SearchEvent<Hit, Summary = never> =
  /** A stream may be cut after any hit, so its `summary` comes with the first ones. */
  | {
      readonly kind: 'hits';
      readonly replica: string;
      readonly hits: readonly Hit[];
      readonly summary?: Summary | undefined;
    }
  /** With the hits that were not reported before. */
  | {
      readonly kind: 'complete';
      readonly replica: string;
      readonly hits?: readonly Hit[];
      readonly summary?: Summary | undefined;
    }
  | { readonly kind: 'failed'; readonly replica: string; readonly cause: unknown };

/** What the driver must do. `done` is the last effect. */
export type SearchEffect<Hit, Summary = never> =
  | { readonly kind: 'ask'; readonly shard: string; readonly replica: string; readonly leftMs: number }
  | { readonly kind: 'cancel'; readonly replica: string }
  /** A further shard has answered. `answerSoFar` has its hits. */
  | { readonly kind: 'improved' }
  | { readonly kind: 'done'; readonly answer: SearchAnswer<Hit, Summary> };

/** The best hits of all shards that answered, and what is missing. */
export interface SearchAnswer<Hit, Summary = never> {
  /** In the order of the search, each once. */
  readonly hits: readonly Hit[];
  /** Whether some shard did not answer completely, or there was no shard to ask. */
  readonly partial: boolean;
  /** From 0 to 1: the share of the data that was searched. */
  readonly coverage: number;
  readonly missing: readonly MissingShard[];
  /** The shards that answered, in the order in which they were asked. */
  readonly shards: readonly AnsweredShard[];
  /** The merged summaries of the shards that answered. Absent without `mergeSummaries`, or if there was no shard. */
  readonly summary?: Summary;
}

/** A shard that is missing from an answer, or of which only a part is in it. */
export interface MissingShard {
  readonly shard: string;
  /** `waiting`: may still answer; only in a stream. `late`: not complete by the deadline. `failed`: every replica failed. */
  readonly reason: 'waiting' | 'late' | 'failed';
  /** What the last replica failed with. */
  readonly cause?: unknown;
}

/** A shard that answered. */
export interface AnsweredShard {
  readonly shard: string;
  /** The replica whose answer was used. */
  readonly replica: string;
  readonly tookMs: number;
  /** Whether another replica was asked as well. */
  readonly hedged: boolean;
}

interface Question<Hit> {
  readonly shard: Shard<Hit>;
  readonly replica: string;
  readonly machine: string;
  readonly askedAt: Instant;
  readonly hits: Hit[];
  /** Of the hits that came before `complete`. */
  readonly keys: Set<string>;
  /** The first two hits that were out of order. */
  inversion: Inversion<Hit> | undefined;
  summary: unknown;
  isOpen: boolean;
}

interface Shard<Hit> {
  readonly of: SearchShard;
  /** Replicas that were not asked yet, the preferred one first. */
  readonly next: { readonly replica: string; readonly machine: string }[];
  readonly questions: Question<Hit>[];
  /** When another replica is asked as well. Undefined while there is none, or no reason. */
  hedgeAt: Instant | undefined;
  answer: Question<Hit> | undefined;
  answeredAt: Instant | undefined;
  cause: unknown;
}

/** A hedge that the budget refuses is considered again after this share of the time waited, and at least `recheckMsMin`. */
const recheckShare = 0.25;
const recheckMsMin = 10;

/**
 * One search: asks a replica of every shard, asks another one where the first fails or is slow, and merges what comes until the
 * deadline.
 *
 * ```text
 * ask ──▶ hits … ──▶ complete ──▶ merged; questions to other replicas of the shard are cancelled
 *  │  └─ slower than usual ──▶ ask the next replica as well; the first complete answer counts
 *  └──── failed, or out of order and cut off at the limit ──▶ ask the next replica
 * ```
 */
export class SearchCore<Hit, Summary = never> implements Core<SearchEvent<Hit, Summary>, SearchEffect<Hit, Summary>> {
  readonly #terms: SearchTerms<Hit, Summary>;
  readonly #times: ReplicaTimes;
  readonly #ranks: ReplicaRanks | undefined;
  readonly #cutoff: Cutoff<Hit>;
  readonly #shards: readonly Shard<Hit>[];
  readonly #questions = new Map<string, Question<Hit>>();
  /** Machines that are slow in this search. Their shards are asked elsewhere as well. */
  readonly #slow = new Set<string>();
  #summary: Summary | undefined;
  /** The first wake begins the search. */
  #wakeAt = 0 as Instant;
  #hasBegun = false;
  #isDone = false;

  /** @param ranks Chooses the replicas. Without it they are asked in their given order, except that those that hang come last. */
  constructor(terms: SearchTerms<Hit, Summary>, times: ReplicaTimes, ranks?: ReplicaRanks) {
    checkOptions('SearchCore', terms, termNames);
    this.#ranks = ranks;
    this.#cutoff = new Cutoff(terms, terms.limit);
    this.#terms = terms;
    this.#times = times;
    this.#shards = terms.shards.map((of) => ({
      of,
      next: of.replicas.map((replica, index) => ({ replica, machine: of.machines?.[index] ?? replica })),
      questions: [],
      hedgeAt: undefined,
      answer: undefined,
      answeredAt: undefined,
      cause: undefined,
    }));
  }

  nextWake(): Instant | undefined {
    return this.#isDone ? undefined : this.#wakeAt;
  }

  handle(event: SearchEvent<Hit, Summary> | Wake, now: Instant): readonly SearchEffect<Hit, Summary>[] {
    const effects: SearchEffect<Hit, Summary>[] = [];
    if (this.#isDone) return effects;
    if (event.kind === 'wake') this.#wake(now, effects);
    else {
      const question = this.#questions.get(event.replica);
      if (question?.isOpen === true) this.#heard(question, event, now, effects);
    }
    // A busy process may handle the wake of the deadline late, so every event looks at the time.
    const isLate = now >= this.#terms.deadline;
    // Most hits of a stream change no shard's state, and must not cost a pass over all shards.
    const isMereHit = event.kind === 'hits' && effects.length === 0;
    if (!this.#hasBegun || (isMereHit && !isLate)) return effects;
    if (isLate || this.#shards.every(isSettled)) this.#finish(now, effects);
    this.#wakeAt = this.#shards.reduce<Instant>(
      (first, { hedgeAt }) => (hedgeAt !== undefined && hedgeAt < first ? hedgeAt : first),
      this.#terms.deadline,
    );
    return effects;
  }

  /** The best hits of the shards that have answered. */
  answerSoFar(now: Instant): SearchAnswer<Hit, Summary> {
    return this.#answer(now);
  }

  /** Ends a search that its caller gives up, so that its requests do not count as open in `ranks` for ever. */
  abandon(now: Instant): void {
    this.#isDone = true;
    for (const question of this.#questions.values()) if (question.isOpen) this.#close(question, 'abandoned', now);
  }

  #begin(shard: Shard<Hit>, now: Instant, effects: SearchEffect<Hit, Summary>[]): void {
    const machines = shard.next.map(({ machine }) => machine);
    if (machines.length === 0) return;
    if (this.#ranks === undefined) {
      const order = this.#times.ordered(machines, now).map((index) => shard.next[index]!);
      shard.next.splice(0, order.length, ...order);
      this.#ask(shard, 0, now, effects);
      return;
    }
    const best = this.#ranks.best(machines);
    const probe = this.#ranks.takeProbe(machines, best, now);
    const asked = probe ?? best;
    this.#ask(shard, asked, now, effects);
    // A probe may well be slow, and so is a slow machine that is chosen because the others are busy. Such a request is hedged
    // when one to the better replica would have been, and outside the budget.
    const better = probe === undefined ? this.#ranks.muchFasterThan(machines, asked) : best;
    if (better === undefined || shard.hedgeAt === undefined) return;
    shard.hedgeAt = plusMs(now, this.#times.expectedMs(machines[better]!));
    this.#slow.add(machines[asked]!);
  }

  #wake(now: Instant, effects: SearchEffect<Hit, Summary>[]): void {
    if (!this.#hasBegun) {
      this.#hasBegun = true;
      for (const shard of this.#shards) this.#begin(shard, now, effects);
      return;
    }
    for (const shard of this.#shards) {
      if (shard.hedgeAt === undefined || shard.hedgeAt > now) continue;
      const question = shard.questions.at(-1)!;
      if (this.#mayAskElsewhere(question, now)) this.#askNext(shard, now, effects);
      else shard.hedgeAt = plusMs(now, Math.max(recheckMsMin, recheckShare * msBetween(question.askedAt, now)));
    }
  }

  /** A slow machine costs one of the further questions, whatever number of shards it has. */
  #mayAskElsewhere({ machine, askedAt }: Question<Hit>, now: Instant): boolean {
    const may = this.#slow.has(machine) || this.#times.takeFailover(machine, askedAt, now) || this.#times.takeExtra();
    if (may) this.#slow.add(machine);
    return may;
  }

  #heard(
    question: Question<Hit>,
    event: SearchEvent<Hit, Summary>,
    now: Instant,
    effects: SearchEffect<Hit, Summary>[],
  ): void {
    const { machine, hits } = question;
    const { key, order, limit } = this.#terms;
    const known = hits.length;
    if (event.kind !== 'failed' && event.summary !== undefined) question.summary = event.summary;
    switch (event.kind) {
      case 'hits':
        for (const hit of event.hits) {
          hits.push(hit);
          question.keys.add(key(hit));
        }
        this.#times.heard(machine, now);
        question.inversion ??= findInversion(hits, order, known);
        if (this.#isCut(question)) this.#endAtLimit(question, now, effects);
        return;
      case 'complete':
        for (const hit of event.hits ?? []) hits.push(hit);
        this.#times.heard(machine, now);
        // An answer of another length was not cut off at the limit, and the merge sorts it.
        if (hits.length !== limit) return this.#complete(question, now, effects);
        question.inversion ??= findInversion(hits, order, known);
        return this.#endAtLimit(question, now, effects);
      case 'failed':
        return this.#fail(question, event.cause, now, effects);
    }
  }

  /** The replica may have further hits. Only the order of those that came says that none of them is better. */
  #endAtLimit(question: Question<Hit>, now: Instant, effects: SearchEffect<Hit, Summary>[]): void {
    const { shard, replica, inversion } = question;
    if (inversion === undefined) return this.#complete(question, now, effects);
    const { key, limit } = this.#terms;
    const [first, second] = inversion;
    question.hits.length = 0;
    question.keys.clear();
    effects.push({ kind: 'cancel', replica });
    this.#fail(question, outOfOrder(shard.of.name, [key(first), key(second)], limit), now, effects);
  }

  #fail(question: Question<Hit>, cause: unknown, now: Instant, effects: SearchEffect<Hit, Summary>[]): void {
    const { shard } = question;
    this.#close(question, 'failed', now);
    shard.cause = cause;
    // Also while an earlier question is open: that replica may hang.
    if (question === shard.questions.at(-1)) this.#askNext(shard, now, effects);
  }

  #complete(question: Question<Hit>, now: Instant, effects: SearchEffect<Hit, Summary>[]): void {
    const { shard, machine, askedAt } = question;
    this.#times.answered(machine, msBetween(askedAt, now));
    for (const earlier of shard.questions.slice(0, shard.questions.indexOf(question)))
      if (earlier.isOpen) this.#times.overtaken(earlier.machine);
    shard.answer = question;
    shard.answeredAt = now;
    shard.hedgeAt = undefined;
    this.#cancel(shard, now, effects, question);
    this.#cutoff.add(question.hits);
    this.#addSummary(question.summary as Summary | undefined);
    if (!this.#shards.every(isSettled)) effects.push({ kind: 'improved' });
  }

  #askNext(shard: Shard<Hit>, now: Instant, effects: SearchEffect<Hit, Summary>[]): void {
    if (shard.next.length === 0) return;
    const best = this.#ranks?.best(shard.next.map(({ machine }) => machine)) ?? 0;
    this.#ask(shard, best, now, effects);
  }

  /** @param index In `shard.next`. */
  #ask(shard: Shard<Hit>, index: number, now: Instant, effects: SearchEffect<Hit, Summary>[]): void {
    const { replica, machine } = shard.next.splice(index, 1)[0]!;
    const question: Question<Hit> = {
      shard,
      replica,
      machine,
      askedAt: now,
      hits: [],
      keys: new Set(),
      inversion: undefined,
      summary: undefined,
      isOpen: true,
    };
    this.#ranks?.asked(machine);
    shard.questions.push(question);
    this.#questions.set(replica, question);
    const hasOther = shard.next.length > 0 && this.#terms.hedges !== false;
    shard.hedgeAt = hasOther ? plusMs(now, this.#times.expectedMs(machine)) : undefined;
    effects.push({ kind: 'ask', shard: shard.of.name, replica, leftMs: msBetween(now, this.#terms.deadline) });
  }

  /** Whether the stream has reached the limit, or no further hit of it can be among the best. */
  #isCut({ hits, keys, inversion }: Question<Hit>): boolean {
    if (keys.size >= this.#terms.limit) return true;
    // Any later hit of an unsorted stream can be the best.
    if (inversion !== undefined) return false;
    const last = hits.at(-1);
    return last !== undefined && this.#cutoff.excludes(last);
  }

  #close(question: Question<Hit>, outcome: Parameters<ReplicaRanks['ended']>[1], now: Instant): void {
    question.isOpen = false;
    this.#ranks?.ended(question.machine, outcome, msBetween(question.askedAt, now));
  }

  #addSummary(summary: Summary | undefined): void {
    const { mergeSummaries } = this.#terms;
    if (mergeSummaries === undefined || summary === undefined) return;
    this.#summary = this.#summary === undefined ? summary : mergeSummaries(this.#summary, summary);
    if (this.#summary === undefined)
      throw new OptionsError('mergeSummaries', 'must return the merged summary, but returned nothing');
    if (typeof Object(this.#summary).then === 'function')
      throw new OptionsError('mergeSummaries', 'must return the merged summary, and cannot be async');
  }

  /** Cancels the open questions to a shard, except one that has just been answered. */
  #cancel(shard: Shard<Hit>, now: Instant, effects: SearchEffect<Hit, Summary>[], answered?: Question<Hit>): void {
    for (const question of shard.questions) {
      if (!question.isOpen) continue;
      this.#close(question, question === answered ? 'answered' : 'unanswered', now);
      if (question !== answered) this.#times.lost(question.machine, now);
      // Also for the answered one, which may have more hits than are needed.
      effects.push({ kind: 'cancel', replica: question.replica });
    }
  }

  #finish(now: Instant, effects: SearchEffect<Hit, Summary>[]): void {
    this.#isDone = true;
    const answer = this.#answer(now);
    for (const shard of this.#shards) this.#cancel(shard, now, effects);
    effects.push({ kind: 'done', answer });
  }

  #answer(now: Instant): SearchAnswer<Hit, Summary> {
    const { limit } = this.#terms;
    const lists = this.#shards.map(({ answer, questions }) =>
      this.#cutoff.trimmed((answer ?? mostOf(questions))?.hits ?? []),
    );
    const missing = this.#shards.flatMap((shard): MissingShard[] => {
      const { answer, of, cause } = shard;
      if (answer !== undefined) return [];
      const reason = isSettled(shard) ? 'failed' : this.#isDone ? 'late' : 'waiting';
      return [{ shard: of.name, reason, ...(cause !== undefined && { cause }) }];
    });
    return {
      hits: mergeHits(lists, this.#terms, limit, this.#isDone),
      partial: missing.length > 0 || this.#shards.length === 0,
      coverage: this.#coverage(),
      missing,
      ...(this.#summary !== undefined && { summary: this.#summary }),
      shards: this.#shards.flatMap(({ of, answer, answeredAt, questions }) =>
        answer === undefined
          ? []
          : [
              {
                shard: of.name,
                replica: answer.replica,
                tookMs: msBetween(questions[0]!.askedAt, answeredAt ?? now),
                hedged: questions.length > 1,
              },
            ],
      ),
    };
  }

  #coverage(): number {
    if (this.#shards.length === 0) return 0;
    const known = this.#shards.flatMap(({ of: { weight } }) => (weight === undefined ? [] : [weight]));
    const mean = known.length === 0 ? 1 : known.reduce((sum, weight) => sum + weight, 0) / known.length;
    const sum = (shards: readonly Shard<Hit>[]): number =>
      shards.reduce((total, { of: { weight = mean } }) => total + weight, 0);
    const all = sum(this.#shards);
    if (all > 0) return sum(this.#shards.filter(({ answer }) => answer !== undefined)) / all;
    return this.#shards.every(({ answer }) => answer !== undefined) ? 1 : 0;
  }
}

function isSettled({ answer, questions, next }: Shard<unknown>): boolean {
  return answer !== undefined || (next.length === 0 && questions.every(({ isOpen }) => !isOpen));
}

/** Of questions without a complete answer, the one with the most different hits so far. */
function mostOf<Hit>(questions: readonly Question<Hit>[]): Question<Hit> | undefined {
  return questions.reduce<Question<Hit> | undefined>(
    (most, question) => (most === undefined || question.keys.size > most.keys.size ? question : most),
    undefined,
  );
}
