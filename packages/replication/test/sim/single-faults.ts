/** One fault at a time, on replicas that promote by themselves. Here the log must also stay available. */
import type { Random } from '@engram/kernel';
import { flap } from './log-faults.js';
import type { ReplicaMachine } from './replica-machine.js';
import type { Trial } from './trial.js';

const failoverMsMax = 5_000;
const faultMs = 6_000;

/** The most that a fault may cost. */
interface Allowance {
  readonly promotions: number;
  readonly repeats: number;
  /** The machines on which appends may fail. */
  readonly failing: readonly ReplicaMachine[];
}

type Story = (trial: Trial, primary: ReplicaMachine, random: Random) => Promise<Allowance>;

const idsOf = (machines: readonly ReplicaMachine[]): string[] => machines.map(({ id }) => id);

const outages: Readonly<Record<string, (trial: Trial, one: ReplicaMachine) => void>> = {
  'a kill': (_, one) => one.kill('process'),
  'a power cut': (_, one) => one.kill('power'),
  'a crash and a restart': (_, one) => one.restart(),
  'a hang': (_, one) => one.node.pause(faultMs),
  'a cut': (trial, one) => trial.world.network.partition([[one.id], idsOf(trial.othersOf(one))]),
  'an outgoing cut': (trial, one) => trial.world.network.block([one.id], idsOf(trial.othersOf(one))),
  'an incoming cut': (trial, one) => trial.world.network.block(idsOf(trial.othersOf(one)), [one.id]),
  'a replaced disk': (_, one) => {
    one.kill('disk');
    one.start();
  },
};

const stories: Readonly<Record<string, Story>> = {
  async 'an outage of the primary'(trial, primary, random) {
    const outage = random.pick(Object.keys(outages));
    let position: number | undefined;
    primary.burst(20);
    await trial.run(random.below(30));
    outages[outage]!(trial, primary);
    random.pick(trial.othersOf(primary)).inProcess(async (program) => (position = await program.append('quorum')));
    await trial.reach(`writes do not resume after ${outage}`, () => position !== undefined, failoverMsMax);
    await trial.run(random.below(2_000));
    return { promotions: 1, repeats: 1, failing: [primary] };
  },

  async 'an outage of a follower'(trial, primary, random) {
    const follower = random.pick(trial.othersOf(primary));
    random.pick(Object.values(outages))(trial, follower);
    await trial.run(random.below(faultMs));
    return { promotions: 0, repeats: 1, failing: [follower] };
  },

  async 'a flapping link between the primary and a follower'(trial, primary, random) {
    const follower = random.pick(trial.othersOf(primary));
    flap(trial, primary, [follower], faultMs);
    await trial.run(faultMs);
    return { promotions: 0, repeats: 1, failing: [follower] };
  },

  async 'a flapping primary'(trial, primary) {
    flap(trial, primary, trial.othersOf(primary), faultMs);
    await trial.run(faultMs);
    return { promotions: 1, repeats: 1, failing: [primary] };
  },

  async 'a split without a majority'(trial) {
    const { world, model, machines } = trial;
    const ids = idsOf(machines);
    const size = Math.floor(ids.length / 2);
    const { promotions } = model;
    world.network.partition([ids.slice(0, size), ids.slice(size, 2 * size), ids.slice(2 * size)]);
    await trial.run(faultMs);
    model.check(model.promotions === promotions, 'a minority has promoted a replica');
    return { promotions: 1, repeats: 1, failing: machines };
  },

  async 'a rollout'(trial, _primary, random) {
    for (const machine of random.pick([trial.machines, trial.machines.toReversed()])) {
      machine.burst(10);
      await trial.run(random.below(10));
      machine.stop(() => undefined);
      await trial.reach(`${machine.id} does not close`, () => !machine.node.alive);
      await trial.run(random.pick([1, 300]));
      machine.start();
      // Like a pod that is ready as soon as its log is open.
      await trial.reach(`${machine.id} does not open`, () => machine.log !== undefined);
      await trial.run(random.pick([1, 500]));
    }
    return { promotions: trial.machines.length, repeats: 0, failing: [] };
  },
};

export async function singleFaults(trial: Trial): Promise<void> {
  const { world, model, consumer, machines } = trial;
  const random = world.random('single faults');
  const names = [...Object.keys(stories), 'an outage of the primary', 'an outage of the primary', 'a rollout'];
  await settle(trial);
  for (let left = 2; left > 0; left--) {
    const name = random.pick(names);
    const before = { promotions: model.promotions, repeats: consumer.repeats };
    for (const machine of machines) machine.failures = [];
    trial.faults++;
    const allowed = await stories[name]!(trial, trial.primary!, random);
    await settle(trial);
    const promotions = model.promotions - before.promotions;
    const repeats = consumer.repeats - before.repeats;
    model.check(promotions <= allowed.promotions, `${name} caused ${promotions} promotions`);
    model.check(repeats <= allowed.repeats, `${name} made the consumer repeat ${repeats} entries`);
    for (const { id, failures } of machines.filter((one) => !allowed.failing.includes(one)))
      model.check(failures.length === 0, `${name} failed an append at ${id}: ${failures[0]}`);
    model.count(name);
  }
}

/** Heals everything, and waits until every replica has acknowledged an append and the consumer has got there. */
export async function settle(trial: Trial): Promise<void> {
  const { world, machines } = trial;
  const positions: (number | undefined)[] = [];
  world.network.heal();
  for (const machine of machines) machine.start();
  await trial.reach('the replicas do not settle', () => trial.isSettled);
  for (const machine of machines) machine.inProcess(async (program) => positions.push(await program.append('quorum')));
  await trial.reach('an append does not end', () => positions.length === machines.length);
  await trial.consumeUpTo(Math.max(...positions.map((position) => position ?? 0)));
  await trial.reach('the replicas do not stay settled', () => trial.isSettled);
}
