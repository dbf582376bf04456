/** Faults that overlap. The log need not stay available under them, but everything that it says must stay true. */
import type { Random } from '@engram/kernel';
import type { ReplicaMachine } from './replica-machine.js';
import type { Trial } from './trial.js';

const faultsMs = 10_000;

/** Cuts the links between a machine and some others again and again, for this long. */
export function flap(trial: Trial, one: ReplicaMachine, others: readonly ReplicaMachine[], ms: number): void {
  const { world } = trial;
  const random = world.random(`flaps at ${world.nowMs}`);
  const ids = others.map(({ id }) => id);
  const endMs = world.nowMs + ms;
  const phaseMsMax = random.pick([200, 1_000, 3_000]);
  for (let atMs = world.nowMs; atMs < endMs; atMs += 1 + random.below(phaseMsMax)) {
    world.at(atMs, () => {
      world.network.block([one.id], ids);
      world.network.block(ids, [one.id]);
    });
    atMs = Math.min(endMs, atMs + 1 + random.below(phaseMsMax));
    world.at(atMs, () => world.network.heal());
  }
}

export async function overlappingFaults(trial: Trial): Promise<void> {
  const { world, model, machines } = trial;
  const random = world.random('faults');
  const startMs = world.nowMs;
  const endMs = startMs + faultsMs;
  const later = (msMax: number, run: () => void): void =>
    world.at(Math.min(endMs, world.nowMs + random.below(msMax)), run);
  const promote = (): void => {
    trial.faults++;
    random.pick(machines).call('promotions', (log) => log.promote());
    for (const machine of machines) machine.burst(random.pick([20, 200]));
  };
  const crash = (one: ReplicaMachine, how: 'process' | 'power' | 'disk'): void => {
    one.kill(how);
    later(random.pick([50, 2_000]), () => one.start());
  };
  const loseDisk = (one: ReplicaMachine): void => {
    if (2 * (1 + trial.othersOf(one).filter(({ lacksData }) => lacksData).length) >= machines.length) return;
    model.count('lost disks');
    crash(one, 'disk');
  };
  const faults: ((one: ReplicaMachine) => void)[] = [
    promote,
    loseDisk,
    (one) => crash(one, 'process'),
    (one) => crash(one, 'power'),
    () => machines.forEach((each) => crash(each, 'power')),
    (one) => one.stop(() => one.start()),
    (one) => {
      one.node.jumpWallClock(3_600_000);
      later(3_000, () => one.node.jumpWallClock(-7_200_000));
    },
    // One replica leaves while another crashes.
    (one) => {
      trial.faults++;
      one.stop(() => one.start());
      later(20, () => crash(random.pick(machines), 'process'));
    },
    (one) => one.node.alive && one.node.pause(1 + random.below(Math.min(5_000, endMs + 1_000 - world.nowMs))),
    (one) => {
      one.syncMs = 150;
      later(2_000, () => (one.syncMs = 1));
    },
    (one) => {
      one.syncMs = 4_000;
      later(1_000, () => (one.syncMs = 1));
    },
    // The disk has room for a few more entries, or only for the records of cursors.
    (one) => {
      one.files.sizeBytes = 1e9;
      one.files.sizeBytes -= one.files.freeBytes - random.below(8_000);
      later(3_000, () => (one.files.sizeBytes = Infinity));
    },
    (one) => {
      one.files.isFull = true;
      later(2_000, () => (one.files.isFull = false));
    },
    (one) => {
      const ids = trial.othersOf(one).flatMap(({ id }) => (random.chance(0.8) ? id : []));
      const direction = random.pick(['out', 'in', 'both', 'both', 'both']);
      if (direction !== 'in') world.network.block([one.id], ids);
      if (direction !== 'out') world.network.block(ids, [one.id]);
      later(6_000, () => world.network.heal());
    },
    (one) => flap(trial, one, trial.othersOf(one).slice(random.below(2)), Math.min(3_000, endMs - world.nowMs)),
    // Connections break within a message, so that requests and responses are lost.
    (one) => {
      world.network.disturb(one.id, '*', { streamReset: random.pick([0.03, 0.3]) });
      trial.faults++;
      later(3_000, () => world.network.heal());
    },
    // The replica goes on appending behind a cut, and returns when a successor has acknowledged other entries.
    (one) => {
      const others = trial.othersOf(one);
      const ids = others.map(({ id }) => id);
      if (others.length === 0) return;
      world.network.partition([[one.id], ids]);
      one.burst(200);
      if (!trial.promotesItself) random.pick(others).call('promotions', (log) => log.promote());
      world.at(Math.min(endMs, world.nowMs + 3_000 + random.below(2_000)), () => world.network.heal());
    },
    // One replica falls behind, and is promoted when the primary has lost its disk and a third replica has crashed.
    (one) => {
      const [behind, third] = trial.othersOf(one);
      if (!behind || !third) return;
      trial.faults += 2;
      behind.kill('process');
      later(1_000, () => {
        loseDisk(one);
        for (const each of [one, behind]) each.start();
        later(600, () => {
          crash(third, 'process');
          behind.call('promotions', (log) => log.promote());
        });
      });
    },
  ];
  const outruns = world.random('outrun');
  for (let atMs = startMs + 500; atMs < endMs - 2_000; atMs += outruns.below(6_000))
    world.at(atMs + outruns.below(1_000), () => outrunPrimary(trial, outruns));
  const byHand = trial.promotesItself ? 0.15 : 1;
  for (let atMs = startMs + random.below(1_000); atMs < endMs - 1_000; atMs += random.below(random.pick([100, 2_000])))
    world.at(atMs, () => {
      const { primary } = trial;
      trial.faults++;
      random.pick(faults)(primary && random.chance(0.6) ? primary : random.pick(machines));
      if (random.chance(primary ? byHand / 2 : byHand)) later(random.pick([5, 500]), promote);
    });
  await trial.run(faultsMs + 1);
}

/** The followers get entries that the primary's disk then loses or refuses. */
function outrunPrimary(trial: Trial, random: Random): void {
  const one = trial.primary;
  if (!one) return;
  const isCut = random.chance(0.6);
  trial.faults++;
  one.syncMs = 150;
  one.files.isFull ||= !isCut;
  one.burst(20);
  trial.world.at(trial.world.nowMs + 60, () => {
    one.syncMs = 1;
    one.files.isFull = false;
    if (!isCut) return;
    one.kill('power');
    one.start();
  });
}

/** One disk at a time returns as an older copy, or without its last syncs. The others are there to show it. */
export async function olderDisks(trial: Trial): Promise<void> {
  const { world, model, machines } = trial;
  const random = world.random('older disks');
  const promote = (): void => random.pick(machines).call('promotions', (log) => log.promote());
  for (let round = 0; round < 2; round++) {
    await trial.run(1_000 + random.below(300));
    await trial.reach('the replicas do not settle', () => trial.isSettled);
    const one = (random.chance(0.8) && trial.primary) || random.pick(machines);
    const restore = one.copyDisk(random);
    const ageMs = random.pick([10, 100, 1_500, 1_500]);
    trial.faults += 3;
    trial.primary?.burst(ageMs);
    if (ageMs > 1_000) random.pick([promote, () => one.restart(), () => undefined])();
    await trial.run(ageMs);
    restore();
    model.count('older disks');
    if (random.chance(0.5)) for (const each of machines) each.kill('power');
    for (const each of machines) each.start();
    await trial.run(1_000);
    if (!trial.primary && !trial.promotesItself) promote();
  }
}
