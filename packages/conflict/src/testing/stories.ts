/** Checks the laws on whole histories, and tells the one that breaks a law. */
import * as fc from 'fast-check';
import { play, type ReplicatedType, type Scripts, type Step } from './histories.js';
import { attempt, BrokenLaw, callPure, changedArgument, lawsOf, withStory, type Subject, type Three } from './laws.js';
import type { Property } from './search.js';
import { clipped, snapshot, text } from './states.js';

/** A state of a history. */
interface Moment<State> {
  readonly name: string;
  readonly state: State;
  readonly snapshot: string;
  /** Who did what to get here. */
  readonly deed: () => string;
  /** If an operation led here: that, and the state before it. */
  readonly applied?: { readonly operation: unknown; readonly before: Moment<State> };
}

/** A history, and which three of its states are merged beside the last ones. */
type Case = readonly [steps: readonly Step<unknown>[], picks: Three<number>];

/** While shrinking, all combinations of up to this many states are tried, so that the steps need not stay in their places. */
const statesCombinedMax = 7;

/** Holds if no history breaks a law. */
export function storiesProperty<State>(subject: Subject<State>, { type, steps }: Scripts<State>): Property<Case> {
  const laws = lawsOf(subject);
  const pick = fc.noBias(fc.nat({ max: 9_999 }));
  let phase: 'searching' | 'shrinking' | 'spoilt' = 'searching';
  const checkHistory = ([drawn, picks]: Case): void => {
    if (phase === 'spoilt') return;
    const story = new Story(type, phase === 'shrinking' ? 'early' : 'late');
    try {
      const last = story.play(drawn);
      const states = [...new Map(story.moments.toReversed().map((one) => [one.snapshot, one])).values()].reverse();
      const picked = picks.map((index) => states[index % states.length]!) as unknown as Three<Moment<State>>;
      const isThorough = phase === 'shrinking' && states.length <= statesCombinedMax;
      for (const { arity, check } of laws)
        for (const three of isThorough ? combinations(states, arity) : [last, picked]) check(three);
      for (const moment of story.moments) checkOperation(subject, type, moment);
      const changed = story.changed();
      if (changed) throw changedArgument('merge', changed);
    } catch (error) {
      if (!(error instanceof BrokenLaw)) throw error;
      // Once `empty` is changed, no other history would start where it should.
      phase = story.changed() === story.moments[0] ? 'spoilt' : 'shrinking';
      throw story.told(error);
    }
  };
  return {
    cases: fc.tuple(steps, fc.tuple(pick, pick, pick)),
    check: checkHistory,
    smaller: ([drawn, picks]) => drawn.map((_, index) => [drawn.toSpliced(index, 1), picks]),
  };
}

class Story<State> {
  readonly moments: Moment<State>[] = [];
  readonly #type: ReplicatedType<State, unknown>;
  /** The states as they were made: a later step may change them in place. */
  readonly #texts: string[] = [];
  readonly #printing: 'early' | 'late';
  #unfinished: (() => string) | undefined;

  constructor(type: ReplicatedType<State, unknown>, printing: 'early' | 'late') {
    this.#type = type;
    this.#printing = printing;
  }

  play(steps: readonly Step<unknown>[]): Three<Moment<State>> {
    const type = this.#type;
    const empty = this.#add(
      () => 'All replicas start with',
      () => type.empty,
    );
    return play(
      steps,
      empty,
      (before, operation, actor) =>
        this.#add(
          () => `${actor} applies ${text(operation)}`,
          () => callPure('apply', [before], () => type.apply(before.state, operation, actor)),
          { operation, before },
        ),
      (mine, theirs, actor, sender) =>
        this.#add(
          () => `${actor} merges ${theirs.name} from ${sender} into ${mine.name}`,
          () => callPure('merge', [mine, theirs], () => type.merge(mine.state, theirs.state)),
        ),
    );
  }

  /** The first state that is not as it was made. */
  changed(): Moment<State> | undefined {
    return this.moments.find((moment) => snapshot(moment.state) !== moment.snapshot);
  }

  /** The error with the steps that led to it. */
  told(error: BrokenLaw): BrokenLaw {
    // After a change in place, any other law may seem broken.
    const changed = this.#unfinished ? undefined : this.changed();
    const reason = changed ? changedArgument('merge', changed) : error;
    const lines = this.moments.map((moment, index) => {
      const isIntact = snapshot(moment.state) === moment.snapshot;
      const shown = this.#texts[index] ?? (isIntact ? text(moment.state) : clipped(moment.snapshot));
      return `${moment.deed()}${index === 0 ? '' : ' and has'} ${moment.name} = ${shown}`;
    });
    if (this.#unfinished) lines.push(this.#unfinished());
    return withStory(reason, lines);
  }

  #add(deed: () => string, make: () => State, applied?: Moment<State>['applied']): Moment<State> {
    this.#unfinished = deed;
    const state = make();
    this.#unfinished = undefined;
    const name = `s${this.moments.length}`;
    if (this.#printing === 'early' || this.moments.length === 0) this.#texts.push(text(state));
    const moment = { name, state, snapshot: snapshot(state), deed, ...(applied && { applied }) };
    this.moments.push(moment);
    return moment;
  }
}

function checkOperation<State>(
  { merge, equals, mismatch }: Subject<State>,
  type: ReplicatedType<State, unknown>,
  after: Moment<State>,
): void {
  if (!after.applied) return;
  const { operation, before } = after.applied;
  for (const [a, b] of [
    [after, before],
    [before, after],
  ] as const) {
    const both = attempt(
      () => merge(a.state, b.state),
      () => `merge has thrown for ${a.name} and ${b.name}`,
    );
    if (!equals(both, after.state))
      throw new BrokenLaw(
        mismatch(
          `An operation does not survive a merge with its past: merge(${a.name}, ${b.name}) gives ${text(both)}, not ${after.name}. It would be undone by the next exchange.`,
          both,
          after.state,
        ),
      );
  }
  const hasSucceeded = attempt(
    () => type.succeeded === undefined || type.succeeded(after.state, operation, before.state),
    () => `succeeded has thrown for ${after.name}`,
  );
  if (!hasSucceeded)
    throw new BrokenLaw(`An operation has not succeeded: ${text(operation)} turns ${before.name} into ${after.name}.`);
}

function* combinations<Item>(items: readonly Item[], arity: number): Iterable<Three<Item>> {
  for (const a of items)
    for (const b of arity > 1 ? items : [a]) for (const c of arity > 2 ? items : [a]) yield [a, b, c];
}
