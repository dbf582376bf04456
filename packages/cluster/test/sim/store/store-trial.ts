/**
 * Clients on every node use the store under all kinds of faults. Each key must be linearizable, and once all keys are deleted or
 * have expired, no replica may hold any.
 */
import assert from 'node:assert/strict';
import { EngramError, type NodeId, type Random } from '@engram/kernel';
import { receiptMs } from '../../../src/core/store/receipts.js';
import type { ClusterNodeHandle } from '../../../src/index.js';
import type { NodeTuning } from '../../../src/node/node-tuning.js';
import type { ReplicatingNode } from '../../../src/node/replicating-node.js';
import { faultKinds, olderDisk, randomFaults, type ClusterFault } from '../../../src/testing/fault-schedule.js';
import { Ledger } from '../../../src/testing/ledger.js';
import { Nemesis } from '../../../src/testing/nemesis.js';
import { Cluster, type Machine } from '../../../src/testing/simulate-cluster.js';
import type { SweptRun } from '../../../src/testing/sweep.js';
import { History } from '../../porcupine/history.js';
import { judge } from '../../porcupine/judge.js';
import type { Excuse } from '../pods/excuses.js';
import { SimulatedEngine } from '../simulated-engine.js';
import { letDiskAil, letTwoDisksCrawl } from './ailing-disk.js';
import { appendBallast, countInBurst, dropBallast, lacksEntries, storeBallast, writeInBurst } from './ballast.js';
import { callInOrder } from './call-order.js';
import { damageFileInOutage, damageLastBatch, loseCheckpointUnnoticed, loseEndOfLog } from './damaged-file.js';
import { FullCache, scheduleInFullStore } from './full-cache.js';
import { withShortLog } from '../short-log.js';
import { loseMajorityAndPrimary } from './lost-majority.js';
import { checkStatus, commandAtRandom, formatsUpTo, undoCommands, upgrade } from './operator.js';
import { OtherCalls } from './other-calls.js';
import { failOverAfterSnapshot } from './snapshot-failover.js';
import { askUnreadably, sendUnreadable, storeUnreadably } from './unreadable-messages.js';

const faultsMs = 8_000;
/** The bound of a store that a cache keeps full. The small ballast is its largest name, and would be evicted first. */
const storeBytesMax = 100_000;
/** So small that a node which was away needs a snapshot. */
const smallLog = {
  replication: { appendEntries: 30, appendBytes: 4_000, ringEntries: 16, snapshotChunkBytes: 2_000 },
  log: { segmentBytesMax: 16_384, groupBytesMax: 8_192, entryBytesMax: 4_096, retainBytes: 0 },
  checkpointEveryMs: 700,
};

type Report = Pick<SweptRun, 'hash' | 'violations' | 'voidBecause' | 'facts' | 'lines'> & {
  readonly excuse: Excuse | undefined;
};

export async function runStoreTrial({ seed, transcript = 0 }: { seed: number; transcript?: number }): Promise<Report> {
  const losesMajority = seed % 8 === 7;
  const losesFile = seed % 4 === 0;
  const losesInventory = seed % 16 === 13;
  const losesEnd = seed % 16 === 12;
  const cutsSnapshot = seed % 32 === 26;
  const losesLastBatch = seed % 32 === 24;
  const hasThreeReplicasOnly = losesEnd || losesLastBatch || cutsSnapshot;
  const isExternal = [11, 21, 30].includes(seed % 32);
  const hasAilingDisk = seed % 32 === 22;
  const hasTwoSlowDisks = seed % 80 === 34;
  const hasBrokenSenders = seed % 32 === 18 || seed % 128 === 30;
  const insides = new Map<string, ReplicatingNode>();
  const isCommanded = seed % 16 === 9;
  const isUpgraded = seed % 32 === 8 || seed % 32 === 17;
  const hasSmallLog = seed % 3 > 0 || losesMajority || hasThreeReplicasOnly;
  // All processes have a state machine, or none, or every second one as in a deploy that adds it.
  const stateMachineEvery = losesInventory ? Infinity : cutsSnapshot ? 1 : [1, 1, 1, 2, 1, 2, Infinity][seed % 7]!;
  let [starts, recoveries] = [0, 0];
  let appender: Machine<Ledger> | undefined;
  const ballast = losesMajority ? 0 : seed % 11 < 2 ? 120 : 20;
  const cache =
    ballast === 20 && seed % 11 < 6 && !hasThreeReplicasOnly && !isUpgraded && !hasTwoSlowDisks
      ? new FullCache(storeBytesMax)
      : undefined;
  const node = {
    policies: { partitions: hasTwoSlowDisks ? 10 : seed % 16 === 4 ? 3 : 1 + (seed % 2) },
    ...(cache && { storeBytesMax }),
  };
  const nodes = hasThreeReplicasOnly ? 3 : isCommanded ? (seed % 64 === 25 ? 3 : 4) : [3, 3, 3, 4, 5][seed % 5]!;
  const options = { seed, nodes, node, transcriptLines: transcript };
  const tuning: NodeTuning = withShortLog(seed, {
    ...(hasSmallLog && smallLog),
    ...(cutsSnapshot && { replication: { ...smallLog.replication, batchEntries: 1, windowEntries: 2 } }),
    ...(isExternal && { engine: (id, clock) => engine!.of(id, clock) }),
    ...((hasAilingDisk || hasTwoSlowDisks || isCommanded) && { core: { probationMs: 0, stabilizationMs: 1_000 } }),
    beforeListen: ({ node }) => insides.set(node.id, node),
    ...(isUpgraded && { formats: formatsUpTo(4) }),
  });
  const cluster: Cluster<Ledger> = new Cluster(
    { ...options, stateMachine: () => (++starts % stateMachineEvery === 0 ? new Ledger() : undefined!) },
    tuning,
  );
  const engine = isExternal ? new SimulatedEngine(cluster.world) : undefined;
  const random = cluster.world.random('store');
  const history = new History(random, () => cluster.nowMs, 2);
  const nemesis = new Nemesis(
    cluster.world,
    () => cluster.nodes,
    () => undefined,
  );
  const violations: string[] = [];
  const areReady = (): boolean => cluster.nodes.every(({ isReady }) => isReady);
  const hasOtherCalls = !cache && (isExternal || isCommanded || isUpgraded || seed % 16 === 14);
  const others = hasOtherCalls ? new OtherCalls(random, (text) => violations.push(text)) : undefined;
  const events: Record<string, number> = {};
  const violateUnlessRefused = (error: Error) =>
    error instanceof EngramError || violations.push(`error: ${error.stack}`);
  let isOpen = true;
  let readers: readonly Machine<Ledger>[] = [];
  const rest = (isResting: boolean): void => void (readers = isResting ? cluster.nodes : []);
  let [runs, mayLoseWrites] = [0, losesMajority];

  async function callAtRandom(node: ClusterNodeHandle, timeoutMs: number): Promise<unknown> {
    checkStatus(insides.get(node.id)!.driver, runs % 2 === 0);
    if (hasBrokenSenders)
      sendUnreadable(insides.get(node.id)!, random.pick(cluster.nodes).id as NodeId, random).catch(
        violateUnlessRefused,
      );
    if (others && random.chance(0.4)) return others.callAtRandom(node, !isUpgraded);
    // Format 4 promises no order of calls.
    if (mayLoseWrites || isUpgraded || random.chance(0.92)) return history.callAtRandom(node.store(), timeoutMs);
    const pause = (ms: number) => node.swim.host.sleep(ms).then(() => isOpen);
    const violation = await (cache && random.chance(0.5)
      ? cache.use(node)
      : callInOrder(node.store(), `run${runs++}`, random, pause));
    return violation && violations.push(violation);
  }

  const isBroken = ({ code, message }: EngramError): boolean =>
    (hasAilingDisk && code === 'log_failed') || (isUpgraded && message.includes('is finalized'));

  async function serve(machine: Machine<Ledger>): Promise<void> {
    for (; isOpen; await cluster.sleep(random.below(random.pick([5, 300])))) {
      if (!machine.node) continue;
      const timeoutMs = random.pick([300, 3_000, 10_000]);
      const call = machine
        .within((node) =>
          readers.includes(machine) ? history.scan(node.store(), '', timeoutMs) : callAtRandom(node, timeoutMs),
        )
        .catch(
          (error: Error) =>
            (error instanceof EngramError && (error.retryable || isBroken(error))) ||
            violations.push(`error: ${error.stack}`),
        );
      await Promise.race([call, cluster.sleep(500)]);
    }
  }

  /**
   * A former primary keeps batches that no other has, and may become the primary again. In every other round it gets only
   * reads, so that no failed write tells it of the cut.
   */
  async function deposePrimaries(): Promise<void> {
    for (let round = 0; round < 4; round++) {
      await cluster.run(300 + random.below(700));
      const isQuiet = round % 2 === 0;
      readers = isQuiet ? cluster.nodes : [];
      if (isQuiet) await cluster.run(400);
      const primary = cluster.primaryOf('') ?? random.pick(cluster.nodes);
      readers = isQuiet ? [primary] : [];
      cluster.partition(
        [primary],
        cluster.nodes.filter((each) => each !== primary),
      );
      await cluster.run(2_000 + random.below(1_000));
      for (const machine of cluster.nodes) machine.within((node) => history.scan(node.store())).catch(() => undefined);
      await cluster.run(100);
      cluster.heal();
      if (!isQuiet) await reinstate(primary);
      readers = [];
    }
  }

  /** Reads from a former primary before writes cover what it has kept. */
  async function reinstate(former: Machine<Ledger>): Promise<void> {
    readers = cluster.nodes;
    await cluster.run(1_500);
    for (let partition = 0; partition < node.policies.partitions; partition++)
      former
        .within(({ driver, id }) => driver.execute({ kind: 'promote', partition, to: id }))
        .catch(violateUnlessRefused);
    await cluster.run(1_000);
  }

  /** An operator's commands move primaries in the middle of the other faults. Any of them may be refused. */
  async function operate(): Promise<void> {
    for (; isOpen; await cluster.sleep(random.below(1_500))) {
      const partition = random.below(node.policies.partitions + 1);
      const command = random.pick([
        { kind: 'promote', partition, to: undefined },
        { kind: 'promote', partition, to: random.pick(cluster.nodes).node?.id },
        { kind: random.pick(['plan-moves', 'read-map', 'finalize-upgrade'] as const) },
      ] as const);
      random
        .pick(cluster.nodes)
        .within(({ driver }) => driver.execute(command))
        .catch(violateUnlessRefused);
    }
  }

  async function command(): Promise<void> {
    for (; isOpen; await cluster.sleep(random.below(300)))
      random
        .pick(cluster.nodes)
        .within(({ driver }) => commandAtRandom(driver, random, nodes))
        .catch(violateUnlessRefused);
  }

  /** Plain leaves can shrink the voters to one or two. If such a disk is lost next, the cluster must say so, and a recovery must keep all data. */
  async function recoverVoters(): Promise<boolean> {
    const disks = cluster.nodes.map(({ node }) => node?.driver.card.storageId);
    const witness = cluster.nodes.find(({ node }) => {
      const voters = node?.lostMajority && (node.driver.map() ?? node.driver.recovery.storedVote()?.state)?.voters;
      return voters && voters.length < 3 && voters.some(({ storageId }) => !disks.includes(storageId));
    });
    if (!witness || !nemesis.caused.some(({ kind }) => kind === 'stop')) return false;
    recoveries++;
    return (
      await cluster.settle(
        witness.within((node) => node.recover()),
        200_000,
      )
    ).isNeeded;
  }

  async function empty(): Promise<void> {
    const reader = random.pick(cluster.nodes);
    const keys = await cluster.settle(
      reader.within((node) => history.scan(node.store(), '', 30_000)),
      31_000,
    );
    history.end();
    if (others) await cluster.settle(reader.within((node) => others.clear(node)));
    if (cache) await cluster.settle(reader.within((node) => cache.clear(node)));
    const intact = await cluster.settle(reader.within((node) => dropBallast(node.store('ballast'))));
    if (intact !== ballast) violations.push(`lost: ${ballast - intact} of ${ballast} keys that were written once`);
    // A write in doubt may take effect after the scan.
    const ofRuns = Array.from({ length: runs }, (_, run) => `run${run}`);
    for (const [at, key] of [...new Set([...history.calls.keys(), ...keys, ...ofRuns])].entries())
      await cluster.settle(
        reader.within((node) => (at % 2 ? node.store().delete(key) : node.store().set(key, 1, { ttlMs: 100 }))),
      );
    // A replica that has moved is removed after a minute.
    const holders = (): string =>
      cluster.nodes
        .filter(({ node }) => node!.metrics().store.keys > 0)
        .map(({ id }) => id)
        .join();
    if (!(await cluster.run(90_000, () => holders() === '', 500))) violations.push(`left behind: keys on ${holders()}`);
  }

  try {
    if (!(await cluster.run(60_000, areReady))) throw new Error('the cluster did not form');
    // The first leases are long, and would outlast most of the cuts that are meant to depose a primary.
    await cluster.run(6_000);
    if (!losesMajority) appender = cluster.nodes.find(({ latest }) => latest?.state);
    if (appender) await cluster.settle(appender.within(appendBallast));
    if (seed % 9 === 0 && !hasSmallLog)
      await cluster.settle(cluster.nodes[0]!.within((node) => countInBurst(node.store('burst'))));
    await cluster.settle(cluster.nodes[0]!.within((node) => storeBallast(node.store('ballast'), ballast)));
    if (cache) await cluster.settle(cluster.nodes[0]!.within((node) => cache.fill(node)));
    const last = cluster.nodes.at(-1)!;
    if (cache && seed % 8 === 6) await cluster.settle(last.within((node) => cache.crowdOut(node)));
    if (cache && seed % 8 === 2) await cluster.settle(last.within(scheduleInFullStore));
    if (!cache && !hasSmallLog && seed % 16 === 0)
      await cluster.settle(last.within((node) => writeInBurst(node.store('burst'))));
    if (isExternal) await assert.rejects(cluster.settle(last.within((node) => node.recover())), /keeps its map/);
    if (hasBrokenSenders)
      await cluster.settle(
        last.within(({ id }) => askUnreadably(insides.get(id)!, last.latest!.env.clock, 'n1' as NodeId)),
      );
    if (hasBrokenSenders) await cluster.settle(last.within(({ id }) => storeUnreadably(insides.get(id)!)));
    for (const machine of cluster.nodes) machine.diskSyncMs = random.pick([0.3, 5, 30]);
    nemesis.supervise();
    if (losesEnd) {
      const returns = random.pick(['at once', 'to entries', 'to a snapshot'] as const);
      events[`end of a log ${await loseEndOfLog(cluster, returns)}`] = 1;
    }
    if (losesLastBatch) await damageLastBatch(cluster, random);
    if (cutsSnapshot) events['failovers after a snapshot'] = Number(await failOverAfterSnapshot(cluster, random));
    for (const machine of cluster.nodes) void serve(machine);
    if (seed % 8 === 1) void (isCommanded ? command() : operate());
    engine?.disturb(cluster.nowMs, cluster.nowMs + faultsMs);
    if (hasThreeReplicasOnly) await cluster.run(1_000);
    else if (hasAilingDisk) await letDiskAil(cluster, random, Math.floor(seed / 32));
    else if (hasTwoSlowDisks) await letTwoDisksCrawl(cluster);
    else if (seed % 4 === 2) await deposePrimaries();
    else if (losesFile) await damageFileInOutage(cluster, nemesis, random, rest);
    else if (losesInventory) await loseCheckpointUnnoticed(cluster, random, rest);
    else if (losesMajority)
      await loseMajorityAndPrimary(cluster, random, () => {
        history.giveUp(() => true);
        mayLoseWrites = false;
      });
    else {
      const ids = cluster.nodes.map(({ id }) => id);
      nemesis.schedule(faultsOf(random, ids, Math.ceil(cluster.nowMs) + 300));
      await cluster.run(faultsMs + 300);
    }
    nemesis.repair();
    await cluster.run(1_000);
    if (isUpgraded && (await cluster.run(20_000, areReady))) await upgrade(cluster, tuning);
    isOpen = false;
    if (hasAilingDisk) await cluster.run(45_000);
    if (isCommanded) await undoCommands(cluster);
    if (seed % 25 === 11) {
      // Its open calls wake up after their receipts have expired.
      const sleeper = random.pick(cluster.nodes);
      for (let call = 0; call < 5; call++)
        sleeper.within((node) => history.callAtRandom(node.store(), 2 * receiptMs)).catch(() => undefined);
      await cluster.run(random.below(3));
      sleeper.pause(receiptMs + 5_000);
      await cluster.run(receiptMs + 5_000);
    }
    const isIdle = ({ node }: Machine<Ledger>): boolean =>
      node !== undefined && Object.values(node.metrics().calls).every(({ open }) => open === 0);
    const heals = () => cluster.run(60_000, () => areReady() && cluster.nodes.every(isIdle), 200);
    if (!(await heals()) && !((await recoverVoters()) && (await heals())))
      throw new Error(`the cluster did not heal: ${cluster.nodes.map(inWords).join('; ')}`);
    await empty();
    const haveEntries = (): boolean => !cluster.nodes.some((each) => lacksEntries(each, node.policies.partitions));
    if (appender && !(await cluster.run(10_000, haveEntries))) violations.push('lost: entries of the state machine');
  } catch (error) {
    violations.push(`thrown: ${(error as Error).message}`);
  }
  violations.push(...judge(history.calls));
  const damaged = cluster.nodes.find(({ damagedFile }) => damagedFile)?.damagedFile?.replace(/^.data.|\d+/g, '');
  const damage = damaged && { [`${nemesis.caused.find((fault) => fault.damage)?.damage} ${damaged}`]: 1 };
  const facts = {
    ...history.counts,
    ...damage,
    ...events,
    ...Object.fromEntries(cluster.world.sometimes),
    'recoveries from the loss of a voter': recoveries,
    'runs of calls': runs,
    evictions: cache?.evictions ?? 0,
    faults: nemesis.caused.filter(({ of }) => of !== undefined).length,
  };
  const excuse = recoveries > 0 ? 'crash beside a plain leave' : undefined;
  return { hash: cluster.hash(), violations, excuse, voidBecause: [], facts, lines: cluster.transcript() };
}

function inWords({ id, node }: Machine<Ledger>): string {
  if (!node) return `${id} is down`;
  const { version, voters, previousVoters } = node.driver.recovery.storedVote()?.state ?? {};
  const { failure, waitsFor } = node;
  const open = Object.entries(node.metrics().calls).flatMap(([name, { open }]) => (open > 0 ? name : []));
  return `${id} ${JSON.stringify({ failure, waitsFor, open, version, voters, previousVoters })}`;
}

/** One clock is wrong, by up to a year. A disk may be lost or go back in time, but not both. */
function faultsOf(random: Random, nodes: readonly string[], fromMs: number): readonly ClusterFault[] {
  const kinds = [...faultKinds.filter((kind) => kind !== 'jump-wall-clock'), 'partition', 'partition'] as const;
  const span = { fromMs, untilMs: fromMs + faultsMs, everyMs: 900, lastsMsMax: 3_000 };
  const node = random.pick(nodes);
  const jumps = Array.from({ length: random.below(3) }, (): ClusterFault => {
    const byMs = random.pick([-1, 1]) * random.pick([2_000, 7_200_000, 31_536_000_000]);
    return { atMs: fromMs + random.below(faultsMs), kind: 'jump-wall-clock', node, byMs, of: 'jump-wall-clock' };
  });
  if (random.chance(0.15)) return [...jumps, ...olderDisk(random, nodes, fromMs)];
  return [
    ...jumps,
    ...randomFaults(random, { nodes, kinds, ...span, losesDisk: random.chance(0.4), damageChance: 0.5 }),
  ];
}
