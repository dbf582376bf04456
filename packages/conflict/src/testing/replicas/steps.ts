/** The steps of a history, and how they shrink. An operation is drawn when its step is played, because it may depend on the value. */
import * as fc from 'fast-check';
import { tied } from '../ties.js';

export interface History {
  /** Those of the replicas that take part, in ascending order. */
  readonly indexes: readonly number[];
  readonly steps: readonly Step[];
}

/** A message has the `id` of the step that sent it, so a step keeps its meaning when others are removed. */
export type Step =
  | ApplyStep
  | DeliverStep
  | { readonly kind: 'send'; readonly replica: number; readonly id: number; readonly to: number }
  | { readonly kind: 'receive'; readonly replica: number; readonly id: number }
  | { readonly kind: 'restart'; readonly replica: number };

export interface ApplyStep {
  readonly kind: 'apply';
  readonly replica: number;
  readonly id: number;
  readonly random: fc.Random;
  readonly bias: number;
  /** Whether the operation shares fields with an earlier one. */
  readonly isTied: boolean;
  /** The operation of the last time that this step was played. */
  readonly drawn?: Drawn;
}

/** For types with replies, whose messages cannot be named before the history is played. */
export interface DeliverStep {
  readonly kind: 'deliver';
  readonly replica?: undefined;
  /** Selects one of the messages in flight, or with `isRepeat` one of those that have arrived. */
  readonly pick: number;
  readonly count: number;
  readonly isRepeat: boolean;
}

export interface Drawn {
  readonly operation: fc.Value<unknown>;
  readonly arbitrary: fc.Arbitrary<unknown>;
  /** The snapshot of the value that `arbitrary` was made for. Empty if it does not depend on one. */
  readonly basis: string;
}

/** Keeps the step's operation if the arbitrary could still draw it. A new one may share fields with an earlier one. */
export function drawOperation(
  step: ApplyStep,
  arbitrary: fc.Arbitrary<unknown>,
  basis: string,
  earlier: readonly unknown[],
): Drawn {
  const { drawn } = step;
  if (drawn?.basis === basis) return drawn;
  const asDrawn = (value: unknown): Drawn => ({ operation: new fc.Value(value, undefined), arbitrary, basis });
  if (drawn && arbitrary.canShrinkWithoutContext(drawn.operation.value_)) return asDrawn(drawn.operation.value_);
  const random = step.random.clone();
  const operation = arbitrary.generate(random, step.bias);
  if (step.isTied && earlier.length > 0) {
    const other = earlier[random.nextInt(0, earlier.length - 1)];
    const mixed = tied(arbitrary, operation.value_, other, random.nextInt(0, 255));
    if (!Object.is(mixed, operation.value_)) return asDrawn(mixed);
  }
  return { operation, arbitrary, basis };
}

/** Histories with fewer steps, the shortest first. */
export function* withFewerSteps(steps: readonly Step[]): Iterable<readonly Step[]> {
  for (let count = steps.length >> 1; count > 0; count >>= 1)
    for (let start = 0; start < steps.length; start += count) yield steps.toSpliced(start, count);
  // Two operations may undo each other, and an exchange is needless once an operation is made by its receiver.
  for (const [index, step] of steps.entries()) {
    if (step.kind !== 'apply') continue;
    for (let later = index + 1; later < steps.length; later++) {
      const { kind, replica } = steps[later]!;
      const rest = steps.toSpliced(later, 1);
      if (kind === 'apply') yield rest.toSpliced(index, 1);
      if (kind === 'receive' && replica !== step.replica) yield rest.with(index, { ...step, replica });
    }
  }
}

/** The same history with other indexes. It must have no step of a type with replies. */
export function renumbered({ indexes: old, steps }: History, indexes: readonly number[]): History {
  const newOf = (index: number): number => indexes[old.indexOf(index)]!;
  const renumber = (step: Step): Step => {
    if (step.kind === 'deliver') return step;
    const replica = newOf(step.replica);
    return step.kind === 'send' ? { ...step, replica, to: newOf(step.to) } : { ...step, replica };
  };
  return { indexes, steps: steps.map(renumber) };
}

/** Histories with a simpler operation at one step. */
export function* withSimplerOperation(steps: readonly Step[], index: number): Iterable<readonly Step[]> {
  const step = steps[index];
  if (step?.kind !== 'apply' || !step.drawn) return;
  const { drawn } = step;
  for (const operation of drawn.arbitrary.shrink(drawn.operation.value_, drawn.operation.context))
    yield steps.with(index, { ...step, drawn: { ...drawn, operation } });
}
