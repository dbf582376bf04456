import { EngramError } from '@engram/kernel';
import type { FaultAction } from '@engram/kernel/sim';
import { isClusterPlan, reportOf, type AnyPlan, type AnyReport } from './any-run.js';
import type { ClusterFault } from './clusters/fault.js';
import { withSchedule as withClusterSchedule } from './clusters/plan.js';
import { clusterScenarioNamed } from './clusters/scenarios.js';
import { fewer, onlyFaults } from './fewer-faults.js';
import { timesOf, type Plan } from './plan.js';

type Action = FaultAction | ClusterFault;

export interface ShrinkOptions {
  /** The checker that must keep failing. @default the first that fails */
  readonly checker?: string;
  /** Maximum number of runs. @default 300 */
  readonly attempts?: number;
  /** Called after every attempt. */
  readonly onAttempt?: (attempt: ShrinkAttempt) => void;
}

export interface ShrinkAttempt {
  readonly attempt: number;
  /** Whether the smaller plan still fails. If it does, shrinking continues from it. */
  readonly kept: boolean;
  /** The smallest plan so far. */
  readonly smallest: AnyPlan;
}

export interface Shrunk {
  readonly checker: string;
  readonly report: AnyReport;
  readonly attempts: number;
  /** False if the maximum number of attempts was reached, so a smaller plan may exist. */
  readonly finished: boolean;
}

const attemptsDefault = 300;

/**
 * Makes a failing plan smaller while the same checker keeps failing: fewer faults, fewer nodes, no unnecessary loss,
 * shorter pauses, rounder times. Throws `invalid_argument` if the plan does not fail.
 */
export async function shrink(plan: AnyPlan, options: ShrinkOptions = {}): Promise<Shrunk> {
  const report = await reportOf(plan);
  const failing = report.checks.filter(({ violations }) => violations.length > 0).map(({ checker }) => checker);
  const checker = options.checker ?? failing[0];
  if (checker === undefined || !failing.includes(checker)) {
    const what =
      failing.length === 0
        ? 'no checker fails in this run'
        : `${checker} does not fail in this run; ${failing.join(', ')} does`;
    throw new EngramError('invalid_argument', `there is nothing to shrink: ${what}`, {
      hint: 'Give a file that `netsim run --save` has written of a run that failed.',
    });
  }
  return new Shrinker(report, checker, options).shrink();
}

/** Thrown inside `Shrinker` to stop at any depth. */
const outOfAttempts = Symbol('out of attempts');

class Shrinker {
  readonly #checker: string;
  readonly #attemptsMax: number;
  readonly #onAttempt: NonNullable<ShrinkOptions['onAttempt']>;
  #smallest: AnyReport;
  #attempts = 0;

  constructor(
    report: AnyReport,
    checker: string,
    { attempts = attemptsDefault, onAttempt = () => undefined }: ShrinkOptions,
  ) {
    this.#smallest = report;
    this.#checker = checker;
    this.#attemptsMax = attempts;
    this.#onAttempt = onAttempt;
  }

  async shrink(): Promise<Shrunk> {
    let finished = true;
    try {
      // A removal in one pass can make another removal possible, so this ends only when a whole round changes nothing.
      while (await this.#round());
    } catch (error) {
      if (error !== outOfAttempts) throw error;
      finished = false;
    }
    return { checker: this.#checker, report: this.#smallest, attempts: this.#attempts, finished };
  }

  get #plan(): AnyPlan {
    return this.#smallest.plan;
  }

  async #round(): Promise<boolean> {
    const before = this.#smallest;
    await this.#fewer(
      () => faultsOf(this.#plan),
      (faults) => withFaults(this.#plan, faults),
    );
    // A cluster needs its nodes: with fewer, no majority would survive a fault.
    if (!isClusterPlan(this.#plan)) {
      await this.#fewer(
        () => this.#plan.names,
        (names) => (names.length < 2 ? undefined : withNames(this.#plan as Plan, names)),
      );
      if (Object.keys(this.#plan.link).length > 0) await this.#try({ ...this.#plan, link: {} });
    }
    for (let i = 0; i < this.#plan.schedule.length; i++) await this.#simplerAction(i);
    return this.#smallest !== before;
  }

  #fewer<T>(itemsOf: () => readonly T[], planWith: (items: readonly T[]) => AnyPlan | undefined): Promise<void> {
    return fewer(itemsOf, async (items) => {
      const plan = planWith(items);
      return plan !== undefined && this.#try(plan);
    });
  }

  async #simplerAction(at: number): Promise<void> {
    const action = this.#plan.schedule[at] as Action;
    if ('forMs' in action) {
      for (const forMs of [1_000, Math.ceil(action.forMs / 2_000) * 1_000]) {
        if (forMs < action.forMs && (await this.#tryAction(at, { ...action, forMs }))) break;
      }
    }
    for (const grainMs of [10_000, 1_000]) {
      const latest = this.#plan.schedule[at] as Action;
      const atMs = Math.floor(latest.atMs / grainMs) * grainMs;
      if (atMs !== latest.atMs && (await this.#tryAction(at, { ...latest, atMs }))) return;
    }
  }

  async #tryAction(at: number, action: Action): Promise<boolean> {
    const schedule = (this.#plan.schedule as readonly Action[]).with(at, action);
    // Keep the order of the actions, because a failure often depends on the order of two faults.
    if (schedule.some(({ atMs }, i) => i > 0 && atMs < (schedule[i - 1] as Action).atMs)) return false;
    return this.#try(withSchedule(this.#plan, schedule));
  }

  async #try(plan: AnyPlan): Promise<boolean> {
    if (this.#attempts >= this.#attemptsMax) throw outOfAttempts;
    this.#attempts++;
    const report = await reportOf(plan);
    const kept = report.checks.some(({ checker, violations }) => checker === this.#checker && violations.length > 0);
    if (kept) this.#smallest = report;
    this.#onAttempt({ attempt: this.#attempts, kept, smallest: this.#plan });
    return kept;
  }
}

/** Whether an action repairs a fault. The first start of a spare does not, because there was no fault before it. */
const isRemedy = (action: Action, plan: AnyPlan): boolean =>
  action.kind === 'heal' || (action.kind === 'restart' && (isClusterPlan(plan) || !plan.spares.includes(action.node)));

const faultsOf = (plan: AnyPlan): readonly Action[] =>
  (plan.schedule as readonly Action[]).filter((action) => !isRemedy(action, plan));

const withFaults = (plan: AnyPlan, faults: readonly Action[]): AnyPlan =>
  withSchedule(
    plan,
    onlyFaults<Action>(plan.schedule, faults, (action) => isRemedy(action, plan)),
  );

/** The plan with only the given nodes, and without the actions on the others. Spares stay. */
function withNames(plan: Plan, names: readonly string[]): AnyPlan {
  const gone = new Set(plan.names.filter((name) => !names.includes(name)));
  const stays = (name: string): boolean => !gone.has(name);
  const schedule = plan.schedule.flatMap((action): FaultAction[] => {
    switch (action.kind) {
      case 'partition':
        return [{ ...action, groups: action.groups.map((group) => group.filter(stays)) }];
      case 'block':
        return [{ ...action, from: action.from.filter(stays), to: action.to.filter(stays) }];
      case 'disturb':
        return stays(action.from) && stays(action.to) ? [action] : [];
      case 'move-address':
        return stays(action.to) ? [action] : [];
      case 'heal':
        return [action];
      default:
        return stays(action.node) ? [action] : [];
    }
  });
  return withSchedule({ ...plan, names }, schedule);
}

/** The actions come from the same plan, so they are of its kind. */
function withSchedule(plan: AnyPlan, actions: readonly Action[]): AnyPlan {
  if (isClusterPlan(plan))
    return { ...plan, ...withClusterSchedule(clusterScenarioNamed(plan.scenario), actions as readonly ClusterFault[]) };
  const schedule = actions as readonly FaultAction[];
  return { ...plan, schedule, ...timesOf(schedule, plan.preset) };
}
