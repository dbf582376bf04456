/** Among unequal replicas, one half fails and stays so. The log must serve meanwhile, and a replica that does not must say so. */
import type { Random } from '@engram/kernel';
import {
  networkConditionKinds,
  rulesOf,
  setFirewall,
  type FirewallRule,
} from '@engram/kernel/internal/lasting-conditions';
import { ServiceJudge } from '../../../../tools/testing/service-judge.js';
import type { DurableLog } from '../../src/index.js';
import type { ReplicaMachine } from './replica-machine.js';
import { settle } from './single-faults.js';
import type { Trial } from './trial.js';
import { probeLimit } from './unequal-releases.js';

const limits = { outageMsMax: 15_000, falseClaimMsMax: 15_000, restMs: 4_000 };
const watchMsMax = 30_000;
const roundMs = 1_000;

type Condition = (trial: Trial, victim: ReplicaMachine, random: Random) => void;

const ofNetwork = networkConditionKinds
  .filter((kind) => kind !== 'no-udp' && kind !== 'deaf-tcp')
  .map((kind): [string, Condition] => [
    kind,
    (trial, victim, random) =>
      setFirewall(trial.world, rulesOf({ kind, node: victim.id, peer: random.pick(trial.othersOf(victim)).id })),
  ]);

const conditions: Readonly<Record<string, Condition>> = {
  ...Object.fromEntries(ofNetwork),
  'no files': (_, victim) => {
    victim.files.isOutOfDescriptors = true;
  },
  'no files and no sockets': (trial, victim) => {
    const refusal = { stops: ['connect'], refuses: true } as const;
    const rules: FirewallRule[] = [
      { from: '*', to: victim.id, ...refusal },
      { from: victim.id, to: '*', ...refusal },
    ];
    setFirewall(trial.world, rules);
    victim.files.isOutOfDescriptors = true;
  },
  'a full disk': (_, victim) => {
    victim.files.isFull = true;
  },
  'a slow disk': (_, victim, random) => {
    victim.syncMs = random.pick([100, 500, 1_500, 5_000]);
  },
};

/** What happens later, while the condition still lasts. Each ends connections that were opened before it. */
const events: Readonly<Record<string, Condition>> = {
  'a restart of the victim': (_, victim) => victim.restart(),
  'a new disk for the victim': (_, victim) => {
    victim.kill('disk');
    victim.start();
  },
  'a restart of the primary': (trial) => trial.primary?.restart(),
  'a restart of another': (trial, victim, random) => random.pick(trial.othersOf(victim)).restart(),
  'a deploy that kills all': (trial) => trial.machines.forEach((machine) => machine.restart()),
  'a deploy that closes all': (trial) => trial.machines.forEach((machine) => machine.stop(() => machine.start())),
};

export async function lastingFaults(trial: Trial): Promise<void> {
  const { world, model, machines } = trial;
  const random = world.random('lasting faults');
  machines.at(-1)!.mayPromoteItself = random.chance(0.6);
  await settle(trial);
  const victim = random.chance(0.6) ? trial.primary! : random.pick(machines);
  const condition = random.pick(Object.keys(conditions));
  const event = random.pick(Object.keys(events));
  const judge = new ServiceJudge(limits, () => world.nowMs);
  let story = `${condition} at the ${victim === trial.primary ? 'primary' : 'follower'} ${victim.id}`;
  for (const machine of machines) machine.isResting = random.chance(0.85);

  conditions[condition]!(trial, victim, random);
  await watch(trial, judge, story);
  story += `, and ${event}`;
  events[event]!(trial, victim, random);
  await watch(trial, judge, story);

  setFirewall(world, []);
  Object.assign(victim.files, { isFull: false, isOutOfDescriptors: false });
  victim.syncMs = 1;
  for (const machine of machines) machine.isResting = false;
  await trial.reach('a problem outlasts its cause', () => machines.every(hasNoProblem));
  model.check(!('ENGRAM_LOG_REPLICA_REFUSED' in model.facts), 'replicas with a common version have refused each other');
  model.count(condition);
  model.facts['longest outage in ms'] = Math.round(judge.worst.outageMs);
  model.facts['longest false claim in ms'] = Math.round(judge.worst.falseClaimMs);
}

async function watch(trial: Trial, judge: ServiceJudge, story: string): Promise<void> {
  const { machines } = trial;
  const servicesOf = ({ id }: ReplicaMachine): string[] => [`appends at ${id}`, `reads at ${id}`];
  judge.noteFault();
  for (const machine of machines) probeLimit(machine);
  for (let ms = 0; ms < watchMsMax && !judge.isAtRest; ms += roundMs) {
    // The consumer may lose its turn again and again on a machine that half works.
    trial.faults++;
    for (const machine of machines) probe(machine, judge);
    await trial.run(roundMs);
    judge.checkMajority(machines.map(servicesOf), Math.floor(machines.length / 2) + 1);
    for (const machine of machines)
      for (const service of servicesOf(machine)) judge.checkClaim(service, hasNoProblem(machine));
    await trial.reach(`${story}: ${judge.violations[0]}`, () => judge.violations.length === 0, 0);
  }
}

function hasNoProblem({ log }: ReplicaMachine): boolean {
  return log !== undefined && log.status().problem === undefined;
}

function probe(machine: ReplicaMachine, judge: ServiceJudge): void {
  const { id } = machine;
  machine.inProcess(async (program) => {
    if ((await program.append('quorum')) !== undefined) judge.served(`appends at ${id}`);
    else judge.failed(`appends at ${id}`, machine.failures.at(-1) ?? 'the log is closing');
  });
  machine.call('reads of the end', async (log: DurableLog) => {
    try {
      await Array.fromAsync(log.read(log.status().committed + 1));
      judge.served(`reads at ${id}`);
    } catch (error) {
      judge.failed(`reads at ${id}`, (error as Error).message);
    }
  });
}
