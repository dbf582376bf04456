import { OptionsError } from '@engram/kernel';
import { checkOptions, describeValue } from '@engram/kernel/internal/core';
import { signalOf, unlessAborted } from '@engram/kernel/internal/node';
import * as fc from 'fast-check';
import { xorshift128plus } from 'pure-rand/generator/xorshift128plus';
import { checkFunctions, checkRuns, checkStepsMax } from '../arguments.js';
import { biasOf, seedOf } from '../runner.js';
import { ProtocolTrial } from './protocol-trial.js';
import type { Outcome } from './replica-group.js';
import { checkReplicas, replicasKeys, type AnyReplicas, type Protocol, type Replicas } from './replicas.js';
import { reported, type Play } from './report.js';
import { drawHistory } from './schedules.js';
import { shapesOf, type Shape } from './shapes.js';
import { renumbered, type History } from './steps.js';
import { Trial } from './trial.js';

/** How `converges` compares values, and how many histories it tries. */
export interface ConvergesOptions<Value> {
  /**
   * Whether two results of `read` are the same. By default the order of arrays counts, and that of keys, sets and maps does not.
   * @default deep equality
   */
  readonly equals?: (a: Value, b: Value) => boolean | Promise<boolean>;
  /**
   * Number of short histories. Long ones and ones with four replicas follow, in proportion.
   * @default 300, and 100 with `replies`
   */
  readonly runs?: number;
  /** Repeats the cases of a failure, which prints it. @default random */
  readonly seed?: number;
  /** Ends the check, also while it waits for a replica. It then rejects with the signal's reason. @default none */
  readonly signal?: AbortSignal | undefined;
}

const optionsKeys = { equals: true, runs: true, seed: true, signal: true } as const;

const indexProbes = 300;
/** The index 3 may be mistaken for any of the others, as in `index % 3` or `Math.min(index, 2)`. */
const probedIndexes = [
  [0, 1, 3],
  [0, 2, 3],
  [1, 2, 3],
];
const onlyThreeWarning =
  'converges has used only three replicas, because the type fails with the index 3. Support that index, or pass replicaCount: 3.';
const fourReplicasRemark = ' This history has four replicas. If the type is meant for three, pass replicaCount: 3.';

/** Checks that the replicas of a protocol, whose `receive` returns replies, read the same once all messages have arrived. */
export function converges<Replica, Operation, Message, Value, Change = unknown, Saved = unknown>(
  protocol: Protocol<Replica, Operation, Message, Value, Change, Saved>,
  options?: ConvergesOptions<Value>,
): Promise<void>;
/**
 * Checks that replicas which have received the same changes read the same. Three or four replicas carry out operations and exchange
 * messages, which the network delays, reorders and repeats. Rejects with a shrunk story in which they differ, or if no operation
 * has changed anything.
 */
export function converges<Replica, Operation, Message, Value, Change = unknown, Saved = unknown>(
  replicas: Replicas<Replica, Operation, Message, Value, Change, Saved>,
  options?: ConvergesOptions<Value>,
): Promise<void>;
export async function converges<Value>(replicas: object, options: ConvergesOptions<Value> = {}): Promise<void> {
  const type = replicas as AnyReplicas;
  refuseMisplaced(type, optionsKeys, 'second');
  refuseMisplaced(options, replicasKeys, 'first');
  checkReplicas(type);
  checkOptions<ConvergesOptions<Value>>('converges', options, optionsKeys);
  const { equals, runs } = options as ConvergesOptions<unknown>;
  checkFunctions(options, [], ['equals']);
  if (type.stepsMax !== undefined) checkStepsMax(type.stepsMax);
  if (runs !== undefined) checkRuns(runs);
  if (!Number.isInteger(options.seed ?? 0))
    throw new OptionsError('seed', `must be a whole number, not ${describeValue(options.seed)}`);
  const signal = signalOf(options);

  const play: Play = async (history, more) => {
    signal?.throwIfAborted();
    const trial = new (type.replies ? ProtocolTrial : Trial)(type, history, { equals, settles: true, ...more });
    return unlessAborted(trial.play(), signal);
  };
  const seed = seedOf(options.seed);
  const generator = xorshift128plus(seed);
  const newRandom = (): fc.Random => {
    generator.jump();
    return new fc.Random(generator.clone());
  };
  let hasChanged = false;
  let hasOnlyThree = false;
  let run = 0;
  for (const shape of shapesOf(type, runs)) {
    const bias = biasOf(run);
    run += 1;
    const draw = (wanted: Shape): History => drawHistory(type, wanted, newRandom, bias);
    const isFourthOptional = type.replicaCount === undefined && shape.replicaCount > 3;
    if (isFourthOptional && hasOnlyThree) continue;
    const playing = play(draw(shape));
    if (isFourthOptional && !type.replies && !(await passes(playing))) {
      hasOnlyThree = await failsByIndexAlone(() => draw({ ...shape, replicaCount: 3 }), play);
      if (hasOnlyThree) {
        process.emitWarning(onlyThreeWarning);
        continue;
      }
    }
    const { history, error, lineCount, ...outcome } = await playing;
    if (error)
      throw await reported({ history, error, lineCount }, play, seed, isFourthOptional ? fourReplicasRemark : '');
    hasChanged ||= outcome.hasChanged;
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

/** Whether the functions are written for the indexes 0 to 2: three replicas pass with those, but fail if one has the index 3. */
async function failsByIndexAlone(drawOfThree: () => History, play: Play): Promise<boolean> {
  for (let count = 0; count < indexProbes; count++) {
    const history = drawOfThree();
    const indexes = probedIndexes[count % probedIndexes.length]!;
    if (!(await passes(play(renumbered(history, indexes))))) return passes(play(history));
  }
  return false;
}

function passes(playing: Promise<Outcome>): Promise<boolean> {
  return playing.then(
    ({ error }) => error === undefined,
    () => false,
  );
}
