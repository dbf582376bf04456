/** Draws who does what in a history. Each history has odds of its own, because different bugs need different conditions. */
import type * as fc from 'fast-check';
import type { AnyReplicas } from './replicas.js';
import type { Shape } from './shapes.js';
import type { History, Step } from './steps.js';

/** @param newRandom Returns an independent stream at each call. */
export function drawHistory(
  type: AnyReplicas,
  { replicaCount, stepsMax, long }: Shape,
  newRandom: () => fc.Random,
  bias: number,
): History {
  const indexes = Array.from({ length: replicaCount }, (_, index) => index);
  const isLong = long !== undefined;
  const random = newRandom();
  const chance = (percent: number): boolean => random.nextInt(0, 99) < percent;
  const oneOf = <Item>(items: readonly Item[]): Item => items[random.nextInt(0, items.length - 1)]!;
  const othersOf = (replica: number): number[] => indexes.filter((other) => other !== replica);
  const length = isLong ? stepsMax : random.nextInt(stepsMax >> 1, stepsMax);
  const tiePercent = oneOf([0, 50, 100]);
  const restartPercent = type.save ? oneOf([0, 15, 40]) : 0;
  const steps: Step[] = [];
  /** For each message, the step that delivers it. */
  const deliveries: Step[] = [];

  /** @param source Steps with the same source draw the same operation, as far as the value allows. */
  function apply(replica: number, source?: fc.Random): void {
    // A sequence number or clock that was not saved shows only in the next operation.
    if (restartPercent > 0 && chance(restartPercent * Math.min(1, 16 / length)))
      steps.push({ kind: 'restart', replica });
    const id = steps.length;
    steps.push({
      kind: 'apply',
      replica,
      id,
      random: source ?? newRandom(),
      bias,
      isTied: !source && chance(tiePercent),
    });
    if (type.sendChange) for (const to of othersOf(replica)) deliveries.push({ kind: 'receive', replica: to, id });
  }

  function send(replica: number, to: number, isLate: boolean): void {
    const id = steps.length;
    steps.push({ kind: 'send', replica, id, to });
    deliveries.push({ kind: 'receive', replica: to, id });
    if (!isLate) steps.push(deliveries.at(-1)!);
  }

  /** All replicas write, and exchange messages in between. */
  function online(stepCount: number): void {
    const [applyPercent, latePercent] = [random.nextInt(35, 65), random.nextInt(0, 50)];
    for (let count = 0; count < stepCount; count++) {
      // If the same replica goes on, changes build on each other and are passed along.
      const replica = count > 0 && chance(50) ? steps.at(-1)!.replica! : oneOf(indexes);
      if (count === 0 || chance(applyPercent)) apply(replica);
      else if (type.save && chance(20)) steps.push({ kind: 'restart', replica });
      else if (type.send && (deliveries.length === 0 || chance(type.sendChange ? 25 : 75)))
        send(replica, oneOf(othersOf(replica)), chance(latePercent));
      else steps.push(oneOf(deliveries));
    }
  }

  /**
   * All but one write offline, and queue a message for that one after each operation. A fresh message then overtakes the queues. This
   * shows old states that bring removed items back, which a writer's next operation would hide.
   */
  function offline(): void {
    const reader = oneOf(indexes);
    const writers = othersOf(reader);
    for (let count = 0; count < length; count++) {
      const writer = writers[count % writers.length]!;
      apply(writer);
      if (!type.sendChange) send(writer, reader, true);
    }
    const queued = deliveries.filter(({ replica }) => replica === reader);
    send(writers[length % writers.length]!, reader, false);
    steps.push(...queued);
  }

  /** Messages travel in a ring, so that the changes of two replicas arrive together and at second hand. */
  function relay(): void {
    const direction = oneOf([1, replicaCount - 1]);
    let holder: number = oneOf(indexes);
    function passOn(): void {
      const next = (holder + direction) % replicaCount;
      send(holder, next, false);
      holder = next;
    }
    for (let count = 0; count < length; count++)
      if (chance(15)) passOn();
      else apply(chance(60) ? holder : oneOf(indexes));
    // After these hops, every replica has every change.
    for (let hop = 0; hop < 2 * (replicaCount - 1); hop++) passOn();
  }

  /** Every replica writes before any hears of another, which shows a limit on the number of concurrent values or actors. */
  function allAtOnce(): void {
    for (const replica of indexes) apply(replica);
    // Through a hub, a single message carries the changes of all to replicas that lack most of them.
    const hub = oneOf(indexes);
    const spokes = type.send && length >= 3 * replicaCount - 2 && chance(60) ? othersOf(hub) : [];
    for (const spoke of spokes) send(spoke, hub, false);
    for (const spoke of spokes) send(hub, spoke, false);
    online(random.nextInt(0, Math.max(0, length - replicaCount - 2 * spokes.length)));
  }

  /** Applies an operation, whose message reaches `to` at once if the type sends changes. */
  function applyFor(replica: number, to: number, source?: fc.Random): void {
    const known = deliveries.length;
    apply(replica, source);
    steps.push(...deliveries.slice(known).filter((delivery) => delivery.replica === to));
  }

  /**
   * One replica writes on and on, one follows it, and the others are away. At the end, old messages arrive late or again. This
   * shows counters that overflow, and ids, tombstones or logs that are forgotten too early. Exchanges are few, because the
   * cost of each may grow with the history.
   */
  function solo(): void {
    const writer = oneOf(indexes);
    const follower = oneOf(othersOf(writer));
    for (const replica of [...othersOf(writer), ...othersOf(writer)]) apply(replica);
    for (let count = 0; count < 6; count++) {
      applyFor(writer, follower);
      if (type.send && count % 2 === 0) send(writer, follower, false);
    }
    if (type.send) send(follower, writer, true);
    const burst = length - 16;
    // One operation that is repeated leaves the rest of the state alone, so that it ages. The longest history is for growth.
    const repeatedFrom = length <= 160 && chance(85) ? random.nextInt(0, burst >> 2) : burst;
    const repeated = newRandom();
    for (let count = 1; count <= burst; count++) {
      if (type.send && count === repeatedFrom + 1) send(writer, follower, false);
      applyFor(writer, follower, count > repeatedFrom ? repeated : undefined);
      if (type.send && count % Math.ceil(burst / 3) === 0) send(writer, follower, chance(30));
    }
    if (type.send) send(writer, follower, false);
    const old = deliveries.filter(({ replica }) => replica === writer || replica === follower);
    const stride = Math.ceil(old.length / 12);
    steps.push(...old.filter((_, at) => at % stride === 0));
    if (chance(50)) apply(oneOf(othersOf(writer)));
  }

  /** Two replicas write through a long partition, so that two large branches meet. */
  function apart(): void {
    online(6);
    const first = oneOf(indexes);
    const writers = [first, oneOf(othersOf(first))];
    for (let count = 6; count < length; count++) apply(oneOf(writers));
  }

  /**
   * One replica passes on each operation, so that merges add up. The other does not answer, because the state of some published
   * types doubles with each round trip.
   */
  function feed(): void {
    const from = oneOf(indexes);
    const to = oneOf(othersOf(from));
    for (let count = 0; count < length / 2; count++) {
      applyFor(from, to);
      if (!type.sendChange) send(from, to, false);
    }
  }

  /** For types with replies. A long history is mostly operations, as in `solo`. */
  function conversation(): void {
    const applyPercent = isLong ? 100 - 1_000 / length : random.nextInt(35, 65);
    const repeatPercent = type.delivery === 'exactly-once' ? 0 : 20;
    const writer = oneOf(indexes);
    let replica = writer;
    const deliver = (count: number, isRepeat: boolean): number =>
      steps.push({ kind: 'deliver', pick: random.nextInt(0, 999), count, isRepeat });
    for (let count = 0; count < length; count++) {
      if (!chance(isLong ? 90 : 50)) replica = isLong && chance(50) ? writer : oneOf(indexes);
      if (count === 0 || chance(applyPercent)) apply(replica);
      else if (type.send && chance(50)) {
        // A client of a server has nothing to send to most replicas.
        const receivers = chance(50) ? othersOf(replica) : [oneOf(othersOf(replica))];
        for (const to of receivers) steps.push({ kind: 'send', replica, id: steps.length, to });
        if (chance(50)) deliver(oneOf([1, 2, 8]), false);
      } else if (chance(repeatPercent)) deliver(1, true);
      else deliver(oneOf([1, 2, length]), false);
    }
    if (isLong && repeatPercent > 0) for (let count = 0; count < 8; count++) deliver(1, true);
  }

  if (type.replies) conversation();
  else if (long === 'solo') solo();
  else if (long === 'apart') apart();
  else if (long === 'feed') feed();
  else if (long === 'online') online(length);
  else if (replicaCount > 3 && length >= replicaCount && chance(40)) allAtOnce();
  else if (type.send && chance(40)) offline();
  else if (type.send && chance(50)) relay();
  else online(length);
  return { indexes, steps };
}
