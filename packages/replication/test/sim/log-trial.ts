import { runAsync } from '@engram/kernel/node';
import { SimWorld } from '@engram/kernel/sim';
import { LogModel } from './log-model.js';
import { ReplicaMachine } from './replica-machine.js';

const faultsMs = 10_000;

export interface LogTrial {
  readonly violations: readonly string[];
  readonly facts: Readonly<Record<string, number>>;
  readonly hash: string;
}

/** Runs one to five replicas under faults and promotions. Then it heals them, promotes one, and reads them all again. */
export async function runLogTrial(seed: number, schedule = scheduleFaults): Promise<LogTrial> {
  const delay = seed % 2 === 0 ? 1 : { minMs: 1, medianMs: 8, p99Ms: 60, maxMs: 200 };
  const world = new SimWorld({ seed, link: { delay } });
  const model = new LogModel();
  const ids = [...'abcde'].slice(0, world.random('size').pick([1, 2, 3, 3, 3, 3, 3, 4, 5, 5]));
  const replicas = Object.fromEntries(ids.map((id, at) => [id, `10.0.0.${at + 1}:7950`]));
  const rollsEarly = Math.floor(seed / 100) % 2 === 1;
  const machines = ids.map((id) => new ReplicaMachine(world, model, id, replicas, rollsEarly));
  schedule(world, model, machines);
  try {
    await runAsync(world, { untilMs: faultsMs, until: () => model.violations.length > 0 });
    if (model.violations.length === 0) await finish(world, model, machines);
  } catch (error) {
    model.violations.push(String(error));
  }
  return {
    violations: model.violations,
    facts: { ...model.facts, ...Object.fromEntries(world.sometimes) },
    hash: world.hash(),
  };
}

function scheduleFaults(world: SimWorld, model: LogModel, machines: readonly ReplicaMachine[]): void {
  const random = world.random('faults');
  const later = (msMax: number, run: () => void): void =>
    world.at(Math.min(faultsMs, world.nowMs + random.below(msMax)), run);
  const promote = (): void => {
    random.pick(machines).call('promotions', (log) => log.promote());
    for (const machine of machines) machine.burst(random.pick([20, 200]));
  };
  const othersOf = (one: ReplicaMachine): ReplicaMachine[] => machines.filter((other) => other !== one);
  const crash = (one: ReplicaMachine, how: 'process' | 'power' | 'disk'): void => {
    one.kill(how);
    later(random.pick([50, 2_000]), () => one.start());
  };
  const loseDisk = (one: ReplicaMachine): void => {
    if (2 * (1 + othersOf(one).filter(({ lacksData }) => lacksData).length) >= machines.length) return;
    model.count('lost disks');
    crash(one, 'disk');
  };
  const faults: ((one: ReplicaMachine) => void)[] = [
    promote,
    loseDisk,
    (one) => crash(one, 'process'),
    (one) => crash(one, 'power'),
    () => machines.forEach((each) => crash(each, 'power')),
    (one) => one.call('closes', (log) => log.close().then(() => world.at(world.nowMs, () => restart(one)))),
    (one) => one.node.alive && one.node.pause(1 + random.below(3_000)),
    (one) => ((one.syncMs = 150), later(2_000, () => (one.syncMs = 1))),
    (one) => ((one.files.isFull = true), later(2_000, () => (one.files.isFull = false))),
    (one) => {
      const cut = othersOf(one).filter(() => random.chance(0.8));
      for (const { id } of cut) world.network.block([one.id], [id]);
      for (const { id } of cut) if (random.chance(0.7)) world.network.block([id], [one.id]);
      later(5_000, () => world.network.heal());
    },
    // One replica falls behind, and is promoted when the primary has lost its disk and a third replica has crashed.
    (one) => {
      const [behind, third] = othersOf(one);
      if (!behind || !third) return;
      behind.kill('process');
      later(1_000, () => {
        loseDisk(one);
        for (const each of [one, behind]) each.start();
        later(600, () => (crash(third, 'process'), behind.call('promotions', (log) => log.promote())));
      });
    },
  ];
  const restart = (one: ReplicaMachine): void => (one.kill('process'), one.start());
  // The followers get entries that the primary's disk then loses or refuses.
  const outrun = world.random('outrun');
  for (let atMs = 500; atMs < faultsMs - 2_000; atMs += outrun.below(6_000))
    world.at(atMs + outrun.below(1_000), () => {
      const one = machines.find(({ log }) => log?.status().role === 'primary');
      if (!one) return;
      const isCut = outrun.chance(0.6);
      one.syncMs = 150;
      one.files.isFull ||= !isCut;
      one.burst(20);
      world.at(world.nowMs + 60, () => {
        [one.syncMs, one.files.isFull] = [1, false];
        if (!isCut) return;
        one.kill('power');
        one.start();
      });
    });
  for (let atMs = random.below(1_000); atMs < faultsMs - 1_000; atMs += random.below(random.pick([100, 2_000])))
    world.at(atMs, () => {
      const primary = machines.find(({ log }) => log?.status().role === 'primary');
      random.pick(faults)(primary && random.chance(0.6) ? primary : random.pick(machines));
      if (!primary || random.chance(0.5)) later(random.pick([5, 500]), promote);
    });
}

/** One disk at a time returns as an older copy, or without its last syncs. The others are there to show it. */
export function scheduleOlderDisks(world: SimWorld, model: LogModel, machines: readonly ReplicaMachine[]): void {
  if (machines.length === 1) return;
  const random = world.random('older disks');
  const primary = (): ReplicaMachine | undefined => machines.find(({ log }) => log?.status().role === 'primary');
  const promote = (): void => random.pick(machines).call('promotions', (log) => log.promote());
  for (const atMs of [2_000, 6_500])
    world.at(atMs + random.below(300), () => {
      if (machines.some(({ log }) => log?.status().primary === undefined)) return;
      const one = (random.chance(0.8) && primary()) || random.pick(machines);
      const restore = one.copyDisk(random);
      const ageMs = random.pick([10, 100, 1_500, 1_500]);
      primary()?.burst(ageMs);
      if (ageMs > 1_000) random.pick([promote, () => (one.kill('process'), one.start()), () => undefined])();
      world.at(world.nowMs + ageMs, () => {
        restore();
        model.count('older disks');
        if (random.chance(0.5)) for (const each of machines) each.kill('power');
        for (const each of machines) each.start();
        world.at(world.nowMs + 1_000, () => primary() ?? promote());
      });
    });
}

async function finish(world: SimWorld, model: LogModel, machines: readonly ReplicaMachine[]): Promise<void> {
  const reach = async (what: string, until: () => boolean): Promise<void> => {
    await runAsync(world, { untilMs: world.nowMs + 30_000, until });
    if (!until()) throw new Error(`${what}: ${JSON.stringify(machines.map(({ log }) => log?.status()))}`);
  };
  const rest = (ms: number): Promise<unknown> => runAsync(world, { untilMs: world.nowMs + ms });
  for (const machine of machines) machine.isWriting = false;
  await rest(2_500);
  await reach('a call does not end', () => machines.every(({ log, calls }) => log && calls === 0));
  const primary = world.random('last primary').pick(machines);
  primary.call('last promotions', (log) => log.promote());
  await reach('the last promotion failed', () => 'last promotions' in model.facts);
  await reach('a replica does not follow', () => machines.every(({ log }) => log!.status().primary !== undefined));
  // Until the diverged entries have returned.
  for (let before = -1; before !== primary.log!.status().last; await rest(1_500)) before = primary.log!.status().last;
  let last = 0;
  primary.call('acknowledged', async (log) => (last = await log.append('last', { ack: 'all' })));
  await reach('the last append failed', () => last > 0);
  for (const machine of machines)
    machine.call('replicas read', (log) => machine.read(log, log.status().first, async (at) => at === last));
  await reach('a reader does not reach the end', () => model.facts['replicas read'] === machines.length);
  model.finish(last);
}
