/** Draws who does what in a history. Each history has odds of its own, because different bugs need different conditions. */
import type * as fc from 'fast-check';
import type { AnyReplicas } from './replicas.js';
import { indexes, type Step } from './steps.js';

/** @param newRandom Returns an independent stream at each call. */
export function drawSteps(type: AnyReplicas, stepsMax: number, newRandom: () => fc.Random, bias: number): Step[] {
  const random = newRandom();
  const chance = (percent: number): boolean => random.nextInt(0, 99) < percent;
  const oneOf = <Item>(items: readonly Item[]): Item => items[random.nextInt(0, items.length - 1)]!;
  const othersOf = (replica: number): number[] => indexes.filter((other) => other !== replica);
  const length = random.nextInt(stepsMax >> 1, stepsMax);
  const tiePercent = oneOf([0, 50, 100]);
  const steps: Step[] = [];
  /** For each message, the step that delivers it. */
  const deliveries: Step[] = [];

  function apply(replica: number): void {
    const id = steps.length;
    steps.push({ kind: 'apply', replica, id, random: newRandom(), bias, isTied: chance(tiePercent) });
    if (type.sendChange) for (const to of othersOf(replica)) deliveries.push({ kind: 'receive', replica: to, id });
  }

  function send(replica: number, to: number, isLate: boolean): void {
    const id = steps.length;
    steps.push({ kind: 'send', replica, id, to });
    deliveries.push({ kind: 'receive', replica: to, id });
    if (!isLate) steps.push(deliveries.at(-1)!);
  }

  /** All three write, and exchange messages in between. */
  function online(): void {
    const [applyPercent, latePercent] = [random.nextInt(35, 65), random.nextInt(0, 50)];
    for (let count = 0; count < length; count++) {
      const replica = oneOf(indexes);
      if (count === 0 || chance(applyPercent)) apply(replica);
      else if (type.save && chance(20)) steps.push({ kind: 'restart', replica });
      else if (type.send && (deliveries.length === 0 || chance(type.sendChange ? 25 : 75)))
        send(replica, oneOf(othersOf(replica)), chance(latePercent));
      else steps.push(oneOf(deliveries));
    }
  }

  /**
   * Two write offline, and queue a message for the third after each operation. A fresh message then overtakes the queues. This
   * shows old states that bring removed items back, which a writer's next operation would hide.
   */
  function offline(): void {
    const reader = oneOf(indexes);
    const writers = othersOf(reader);
    for (let count = 0; count < length; count++) {
      const writer = writers[count % 2]!;
      apply(writer);
      if (!type.sendChange) send(writer, reader, true);
    }
    const queued = deliveries.filter(({ replica }) => replica === reader);
    send(writers[length % 2]!, reader, false);
    steps.push(...queued);
  }

  if (type.send && chance(40)) offline();
  else online();
  return steps;
}
