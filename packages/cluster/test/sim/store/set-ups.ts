/** What differs between a trial of `openCluster` and one of `startClusterNode`. */
import assert from 'node:assert/strict';
import type { NodeTuning } from '../../../src/node/node-tuning.js';
import { Ledger } from '../../../src/testing/ledger.js';
import { Cluster } from '../../../src/testing/simulate-cluster.js';
import { withShortLog } from '../short-log.js';
import { SimulatedEngine } from '../simulated-engine.js';
import { appendBallast, lacksEntries } from './ballast.js';
import { Deployment, type Instance } from './deployment.js';
import { deploy } from './member-changes.js';
import { formatsUpTo } from './operator.js';
import { faultsMs } from './outages.js';
import type { Plan, TrialEvent } from './plan.js';
import { insides, storeBytesMax, StoreCalls } from './store-calls.js';
import { Trial } from './trial.js';
import { workloads } from './workloads.js';

export interface SetUp {
  readonly trial: Trial;
  readonly calls: StoreCalls;
  readonly tuning: NodeTuning;
  /** Forms the cluster, and fills its store. */
  start(): Promise<void>;
  check(): Promise<void>;
}

const smallLog = {
  replication: { appendEntries: 30, appendBytes: 4_000, ringEntries: 16, snapshotChunkBytes: 2_000 },
  log: { segmentBytesMax: 16_384, groupBytesMax: 8_192, entryBytesMax: 4_096, retainBytes: 0 },
  checkpointEveryMs: 700,
};
/** A batch takes half an entry, and a partition commits one per round trip. That must be more than the steady load brings. */
const logForLoad = { ...smallLog.log, segmentBytesMax: 65_536, groupBytesMax: 32_768, entryBytesMax: 16_384 };
/** The first leases are long, and would outlast most of the cuts that are meant to depose a primary. */
const firstLeasesMs = 6_000;

export function openSetUp(plan: Plan, transcript: number): SetUp {
  const options = { partitions: plan.partitions, ...(plan.hasFullCache && { storeBytesMax }) };
  const cluster = new Deployment(plan.seed, transcript, options, tuningOf(plan));
  const trial = new Trial(plan, cluster);
  const [calls, running] = [new StoreCalls(trial), workloads.map((create) => create(trial))];
  cluster.program = (client, started) => {
    const process = started as Instance;
    if (!process.isService) return;
    process.ready().catch((error: Error) => {
      trial.checkError(error, process);
      if (!process.isStopping) process.onRefusedDisk?.();
    });
    void calls.serve(process);
    for (const workload of running) workload.start(client, process);
  };
  return {
    trial,
    calls,
    tuning: cluster.tuning,
    async start() {
      await deploy(trial);
      if (plan.hasUnevenLimits) cluster.nodes[0]!.configure({ storeBytesMax });
      await trial.awaitReady();
      const needsShortLeases = trial.has('deposed primaries') || trial.has('failover');
      if (needsShortLeases || trial.random.chance(trial.has('random faults') ? 0.7 : 0.3))
        await cluster.run(firstLeasesMs);
      await calls.fill();
    },
    async check() {
      for (const workload of running) await workload.check();
      const members = (): string =>
        cluster.nodes
          .flatMap(({ node }) => node?.id ?? [])
          .sort()
          .join();
      const rosters = (): string[] =>
        cluster.nodes.flatMap(
          ({ node }) =>
            node?.driver
              .map()
              ?.roster.map(({ id }) => id)
              .sort()
              .join() ?? [],
        );
      if (!(await cluster.run(30_000, () => rosters().every((roster) => roster === members()), 200)))
        trial.violate(`members: the operator runs ${members()}, and the nodes list ${rosters().join(' and ')}`);
      for (const directory of new Set(cluster.nodes.map(({ role }) => role.directory!)))
        trial.count('takeovers and restarts', directory.starts - 1);
    },
  };
}

export function librarySetUp(plan: Plan, transcript: number): SetUp {
  const { seed, nodes, partitions } = plan;
  const tuning: NodeTuning = {
    ...tuningOf(plan),
    ...(plan.isExternal && { engine: (id, clock) => engine!.of(id, clock) }),
  };
  const node = { policies: { partitions }, ...(plan.hasFullCache && { storeBytesMax }) };
  const every = { always: 1, 'every second start': 2, never: Infinity }[plan.stateMachine];
  let [starts, hasEntries] = [0, false];
  const stateMachine = (): Ledger => (++starts % every === 0 ? new Ledger() : undefined!);
  const cluster = new Cluster({ seed, nodes, node, stateMachine, transcriptLines: transcript }, tuning);
  const engine = plan.isExternal ? new SimulatedEngine(cluster.world) : undefined;
  const trial = new Trial(plan, cluster);
  const calls = new StoreCalls(trial);
  trial.onAdded = (machine) => void calls.serve(machine);
  if (plan.hasUnevenLimits) cluster.program.optionsOf = ({ id }) => (id === 'n1' ? { storeBytesMax } : {});
  return {
    trial,
    calls,
    tuning,
    async start() {
      await trial.awaitReady();
      await cluster.run(firstLeasesMs);
      const appender = cluster.nodes.find(({ latest }) => latest?.state);
      hasEntries = appender !== undefined && plan.ballast > 0;
      if (hasEntries) await cluster.settle(appender!.within(appendBallast));
      await calls.fill();
      if (engine) assert.ok(!(await cluster.settle(cluster.nodes[0]!.within((each) => each.recover()))).isNeeded);
      engine?.disturb(cluster.nowMs, cluster.nowMs + faultsMs);
      trial.nemesis.supervise();
      for (const machine of cluster.nodes) void calls.serve(machine);
    },
    async check() {
      const areWhole = (): boolean => !trial.nodes.some((each) => lacksEntries(each, partitions));
      if (hasEntries && !(await cluster.run(10_000, areWhole))) trial.violate('lost: entries of the state machine');
    },
  };
}

function tuningOf({ seed, api, events, commands, hasSmallLog }: Plan): NodeTuning {
  const has = (kind: TrialEvent['kind']): boolean => events.some((event) => event.kind === kind);
  const movesAtOnce = api === 'startClusterNode' && (has('ailing disk') || has('two slow disks') || commands === 'all');
  return withShortLog(seed, {
    ...(hasSmallLog && smallLog),
    ...(hasSmallLog && has('steady load') && { log: logForLoad }),
    ...(has('failover after a snapshot') && {
      replication: { ...smallLog.replication, batchEntries: 1, windowEntries: 2 },
    }),
    ...(movesAtOnce && { core: { probationMs: 0, stabilizationMs: 1_000 } }),
    ...(has('upgrade') && { formats: formatsUpTo(4) }),
    beforeListen: ({ handle, node }) => insides.set(handle, node),
  });
}
