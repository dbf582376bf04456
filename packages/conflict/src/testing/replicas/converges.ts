import { checkOptions, describeValue, OptionsError } from '@engram/kernel';
import * as fc from 'fast-check';
import { xorshift128plus } from 'pure-rand/generator/xorshift128plus';
import { checkFunctions, checkRuns, checkStepsMax } from '../arguments.js';
import type { BrokenLaw } from '../laws.js';
import { biasOf, seedOf } from '../runner.js';
import { shrinksMax, withSeed } from '../search.js';
import { checkReplicas, replicasKeys, type AnyReplicas, type Replicas } from './replicas.js';
import { drawSteps } from './schedules.js';
import { withFewerSteps, withSimplerOperation, type Step } from './steps.js';
import { Trial, type TrialOptions } from './trial.js';

/** How `converges` compares values, and how many histories it tries. */
export interface ConvergesOptions<Value> {
  /**
   * Whether two results of `read` are the same. By default the order of arrays counts, and that of keys, sets and maps does not.
   * @default deep equality
   */
  readonly equals?: (a: Value, b: Value) => boolean | Promise<boolean>;
  /** Number of histories. @default 300 */
  readonly runs?: number;
  /** Repeats the cases of a failure, which prints it. @default random */
  readonly seed?: number;
}

const optionsKeys = { equals: true, runs: true, seed: true } as const;

interface Failure {
  readonly steps: readonly Step[];
  readonly error: BrokenLaw;
}

type Replay = (steps: readonly Step[], options?: Partial<TrialOptions>) => Promise<Failure | undefined>;

/** A story that depends on the toss of a coin goes the same way this many times once in 256. */
const replays = 8;

/**
 * Checks that replicas which have received the same changes read the same. Three replicas carry out operations and exchange
 * messages, which the network delays, reorders and repeats. Rejects with a shrunk story in which they differ, or if no operation
 * has changed anything.
 */
export async function converges<Replica, Operation, Message, Value, Change = unknown, Saved = unknown>(
  replicas: Replicas<Replica, Operation, Message, Value, Change, Saved>,
  options: ConvergesOptions<Value> = {},
): Promise<void> {
  const type = replicas as AnyReplicas;
  refuseMisplaced(type, optionsKeys, 'second');
  refuseMisplaced(options, replicasKeys, 'first');
  checkReplicas(type);
  checkOptions<ConvergesOptions<Value>>('converges', options, optionsKeys);
  const [{ stepsMax = 16 }, { equals, runs = 300 }] = [type, options as ConvergesOptions<unknown>];
  checkFunctions(options, [], ['equals']);
  checkStepsMax(stepsMax);
  checkRuns(runs);
  if (!Number.isInteger(options.seed ?? 0))
    throw new OptionsError('seed', `must be a whole number, not ${describeValue(options.seed)}`);

  const replay: Replay = async (steps, more) => {
    const trial = new Trial(type, { equals, settles: false, watchesMessages: true, ...more });
    const error = await trial.play(steps);
    return error && { steps: trial.played, error };
  };
  const seed = seedOf(options.seed);
  const generator = xorshift128plus(seed);
  const newRandom = (): fc.Random => {
    generator.jump();
    return new fc.Random(generator.clone());
  };
  let hasChanged = false;
  for (let run = 0; run < runs; run++) {
    const trial = new Trial(type, { equals, settles: true });
    const error = await trial.play(drawSteps(type, stepsMax, newRandom, biasOf(run)));
    if (error) throw await reported({ steps: trial.played, error }, replay, seed);
    hasChanged ||= trial.hasChanged;
  }
  if (!hasChanged)
    throw new Error(
      `converges has checked nothing: no operation has changed what a replica reads. apply must change the replica in place, and read must show it. Wrap an immutable state in an object: { state }.${equals ? ' equals must return false or throw for values that differ.' : ''}`,
    );
}

function refuseMisplaced(given: object | undefined, keysOfOther: object, other: 'first' | 'second'): void {
  const [name] =
    Object.entries(given ?? {}).find(([key, value]) => value !== undefined && Object.hasOwn(keysOfOther, key)) ?? [];
  if (name) throw new OptionsError(name, `belongs in the ${other} argument of converges`);
}

async function reported(found: Failure, replay: Replay, seed: number): Promise<Error> {
  if (fc.readConfigureGlobal().endOnFailure) return withSeed(found.error, seed);
  const first = (await replay(found.steps)) ?? found;
  const smallest = await shrunk(first, replay);
  const repeats = first !== found && (await isRepeatable(first, replay)) && (await isRepeatable(smallest, replay));
  const remark =
    ' The seed may not be enough: the same steps gave different results. Make the random ids or the clock of the type repeatable.';
  return withSeed(smallest.error, seed, repeats ? '' : remark);
}

async function shrunk(first: Failure, replay: Replay): Promise<Failure> {
  let smallest = first;
  let tries = 0;
  const operationsOf = ({ steps }: Failure): number => steps.filter(({ kind }) => kind === 'apply').length;
  const growthOf = (other: Failure): number =>
    operationsOf(other) - operationsOf(smallest) || other.steps.length - smallest.steps.length;
  const takeFirst = async (candidates: Iterable<readonly Step[]>, growthMax: number): Promise<boolean> => {
    for (const steps of candidates) {
      if (++tries > shrinksMax) break;
      // With fewer steps, the bug may show only once all messages have arrived.
      const failure = await replay(steps, { settles: true });
      if (!failure || growthOf(failure) > growthMax) continue;
      smallest = failure;
      return true;
    }
    return false;
  };
  for (let before: Failure | undefined; before !== smallest; ) {
    while (await takeFirst(withFewerSteps(smallest.steps), -1));
    before = smallest;
    for (const index of smallest.steps.keys()) while (await takeFirst(withSimplerOperation(smallest.steps, index), 0));
  }
  // Exchanges that the bug does not need would come back as long as histories settle.
  for (let index = smallest.steps.length - 1; index >= 0; index--)
    smallest = (await replay(smallest.steps.toSpliced(index, 1))) ?? smallest;
  return smallest;
}

async function isRepeatable({ steps, error }: Failure, replay: Replay): Promise<boolean> {
  for (let count = 0; count < replays; count++) {
    const again = await replay(steps, count === 0 ? { beforeStep: letClockTick } : {});
    if (again?.error.message !== error.message) return false;
  }
  return true;
}

/** A whole story may fit into one millisecond. This blocks, because the test may have faked the timers. */
function letClockTick(): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1.1);
}
