/** Faults that random steps would rarely line up. The trial ends each one, and then checks that all members catch up. */
import type { Random } from '@engram/kernel';
import type { BroadcastWorld, Life } from './broadcast-world.js';

/** What a story uses of its trial. */
export interface Stage {
  readonly sim: BroadcastWorld;
  readonly random: Random;
  readonly violations: string[];
  readonly broadcast: (life: Life, bytes?: number) => void;
  /** Whether an earlier fault has hit the link between two members. Their connection may still lead through a relay. */
  readonly wasDisturbed: (a: string, b: string) => boolean;
}

const leaveMsMax = 1_000;
const hourMs = 3_600_000;

/** One member falls silent, and a reload replaces up to three others in turn. Each leave ends within a second. */
async function reloadBesideSilence({ sim, random, violations, broadcast }: Stage): Promise<void> {
  const [silent, ...others] = random.shuffle(sim.running) as [Life, ...Life[]];
  random.pick([
    () => sim.crash(silent.name, 'process'),
    () => sim.crash(silent.name, 'power'),
    () => sim.world.node(silent.name).pause(4_000),
    () => sim.cutOff(silent.name),
  ])();
  for (const life of others.slice(0, 3)) {
    sim.add();
    await sim.run(random.below(500));
    broadcast(life);
    if (random.chance(0.3)) life.node!.send(silent.name, 'goodbye').catch(() => undefined);
    let hasLeft = false;
    void sim.leave(life.name).then(() => (hasLeft = true));
    await sim.run(leaveMsMax);
    if (!hasLeft) violations.push(`${life.name} needs more than ${leaveMsMax} ms to leave`);
  }
}

/** All other members are replaced, once or twice, while one is away. It has missed more than a newcomer gets. */
async function replaceAllAfterBurst({ sim, random, violations, broadcast }: Stage): Promise<void> {
  const away = random.pick(sim.running);
  const others = (): Life[] => random.shuffle(sim.running.filter((life) => life !== away));
  const isPaused = random.chance(0.5);
  if (isPaused) sim.world.node(away.name).pause(random.pick([6_000, 15_000]));
  else sim.cutOff(away.name);
  const senders = others().slice(0, 2);
  for (let count = 0; count < 20; count++) broadcast(random.pick(senders), 20_000);
  await sim.run(random.pick([300, 8_000]));
  for (let rounds = 1 + random.below(2); rounds > 0; rounds--) {
    const old = others();
    for (let count = 0; count < 3; count++) sim.add();
    if (!isPaused) sim.cutOff(away.name);
    await sim.run(1_500);
    let leaving = old.length;
    for (const { name } of old) {
      void sim.leave(name).then(() => leaving--);
      await sim.run(random.pick([0, 100, 600]));
    }
    await sim.run(leaveMsMax);
    if (leaving > 0) violations.push(`${leaving} members need more than ${leaveMsMax} ms to leave`);
  }
}

/** A sender restarts under its name, perhaps with another time and an empty disk, while a reader is away. */
async function restartUnseen({ sim, random, broadcast }: Stage): Promise<void> {
  const [reader, { name }] = random.shuffle(sim.running) as [Life, Life];
  const machine = sim.world.node(name);
  broadcast(sim.life(name));
  await sim.run(100);
  if (random.chance(0.5)) sim.world.node(reader.name).pause(8_000);
  else sim.cutOff(reader.name);
  for (const jumpMs of random.pick([[0], [hourMs, -hourMs], [-hourMs, hourMs]])) {
    for (let count = 0; count < 2; count++) broadcast(sim.life(name));
    await sim.run(300);
    sim.crash(name);
    machine.jumpWallClock(jumpMs);
    machine.restart(random.chance(0.5) ? { storage: 'lost' } : {});
    await sim.run(1 + random.below(3_000));
  }
  broadcast(sim.life(name));
  await sim.run(1_000);
}

/** Members join after a burst, which a member that is cut off has missed. They do not download it. */
async function joinAfterBurst({ sim, random, violations, broadcast }: Stage): Promise<void> {
  const [away, ...senders] = random.shuffle(sim.running) as [Life, ...Life[]];
  sim.cutOff(away.name);
  for (let count = 0; count < 20; count++) broadcast(random.pick(senders), 20_000);
  await sim.run(1_000);
  const newcomers = [sim.add(), sim.add()];
  sim.cutOff(away.name);
  await sim.run(2_000);
  for (const sender of senders) broadcast(sender);
  await sim.run(2_000);
  for (const name of newcomers) {
    const { bytesIn } = sim.node(name).metrics().streams;
    if (bytesIn > 200_000) violations.push(`the newcomer ${name} has read ${bytesIn} bytes`);
  }
  if (random.chance(0.5)) sim.crash(senders[0]!.name);
}

/**
 * The handler of one member throws, hangs or blocks. A query names that member, and no other. A blocked member relays
 * nothing either, and a request is sent only once, so the query may then also name the members behind it.
 */
async function breakHandler({ sim, random, violations, broadcast, wasDisturbed }: Stage): Promise<void> {
  const [broken, asker] = random.shuffle(sim.running) as [Life, Life];
  const { world } = sim;
  // A query asks the reachable members. The last fault has ended 5 s ago, and a lost route has 20 s to return.
  const isListed = (): boolean => asker.node!.members.reachable.some(({ name }) => name === broken.name);
  for (let seconds = 5; seconds < 20 && !isListed(); seconds++) await sim.run(1_000);
  const fail = () => Promise.reject(new Error('broken'));
  const hang = () => new Promise<never>(() => undefined);
  const block = () => new Promise<never>(() => world.at(world.nowMs, () => world.node(broken.name).pause(6_000)));
  const misbehave = random.pick([fail, hang, block]);
  const mayBeBehind = (name: string): boolean =>
    misbehave === block && name !== broken.name && name !== asker.name && wasDisturbed(asker.name, name);
  const removers = sim.running.map((life) => life.node!.handle(life === broken ? misbehave : () => ''));
  let failed: string | undefined;
  void asker.node!.query('', { timeoutMs: 500 }).then((result) => {
    failed = [...result.failed.keys()].filter((name) => !mayBeBehind(name)).join();
  });
  await sim.run(600);
  if (failed !== broken.name) violations.push(`a query names ${failed} instead of ${broken.name}`);
  for (const life of sim.running) if (life !== broken) broadcast(life);
  for (const remove of removers) remove();
}

export const stories = [
  reloadBesideSilence,
  replaceAllAfterBurst,
  restartUnseen,
  joinAfterBurst,
  breakHandler,
] as const;
