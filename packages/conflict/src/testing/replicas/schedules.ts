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
  const restartPercent = type.save ? oneOf([0, 15, 40]) : 0;
  const steps: Step[] = [];
  /** For each message, the step that delivers it. */
  const deliveries: Step[] = [];

  function apply(replica: number): void {
    // A sequence number or clock that was not saved shows only in the next operation.
    if (restartPercent > 0 && chance(restartPercent)) steps.push({ kind: 'restart', replica });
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
      // If the same replica goes on, changes build on each other and are passed along.
      const replica = count > 0 && chance(50) ? steps.at(-1)!.replica : oneOf(indexes);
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

  /** Messages travel in a ring, so that the changes of two replicas arrive together and at second hand. */
  function relay(): void {
    const direction = oneOf([1, 2]);
    let holder: number = oneOf(indexes);
    const passOn = (): void => send(holder, (holder = (holder + direction) % 3), false);
    for (let count = 0; count < length; count++)
      if (chance(15)) passOn();
      else apply(chance(60) ? holder : oneOf(indexes));
    // After four hops, every replica has every change.
    for (let hop = 0; hop < 4; hop++) passOn();
  }

  if (type.send && chance(40)) offline();
  else if (type.send && chance(50)) relay();
  else online();
  return steps;
}
