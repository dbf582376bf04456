/**
 * The CPU time of plans for about 1 000 nodes and 16 384 partitions: `npm run bench -- plans`. The baseline of the same
 * run places each partition with `ownersOf`, which is what a service without a table would compute.
 */
import {
  initialTable,
  ownersOf,
  planPlacement,
  previewMoves,
  rosterNode,
  type RosterNode,
  type TargetPlacement,
} from '@engram/placement';
import { median } from './ratio.js';

const PARTITIONS = 16_384;
const FEW = 1_000;
const MANY = 1_100;
const ROUNDS = 3;
const policies = { followersWanted: 2 };

interface Cluster {
  readonly name: string;
  readonly describe: (at: number) => Parameters<typeof rosterNode>[1];
  readonly loads?: readonly number[];
}

const zones = (at: number) => ({ zone: `zone-${at % 3}` });
const unevenLoads = Array.from({ length: PARTITIONS }, (_, at) => ((Math.imul(at, 0x9e3779b1) >>> 0) / 2 ** 32) ** 3);
const clusters: readonly Cluster[] = [
  { name: 'no labels', describe: () => ({}) },
  { name: '3 zones', describe: zones },
  { name: '3 zones, one changes', describe: (at) => zones(at < FEW ? at : 0) },
  { name: '50 racks', describe: (at) => ({ rack: `rack-${at % 50}` }) },
  { name: '3 racks, one changes', describe: (at) => ({ rack: `rack-${at < FEW ? at % 3 : 0}` }) },
  { name: '2 zones of 25 racks', describe: (at) => ({ zone: `zone-${at % 2}`, rack: `rack-${at % 25}` }) },
  { name: '3 zones, capacities 1 to 4', describe: (at) => ({ ...zones(at), capacity: 1 + (at % 4) }) },
  { name: '3 zones, uneven loads', describe: zones, loads: unevenLoads },
];

function measured<Result>(run: () => Result): { readonly result: Result; readonly cpuMs: number } {
  const before = process.cpuUsage();
  const result = run();
  const { user, system } = process.cpuUsage(before);
  return { result, cpuMs: (user + system) / 1_000 };
}

function rosterOf(size: number, { describe }: Cluster): RosterNode[] {
  return Array.from({ length: size }, (_, at) => rosterNode(`node-${at}`, describe(at)));
}

/** The first table, levelled for the loads if there are any. */
function tableOf(roster: readonly RosterNode[], { loads }: Cluster): readonly TargetPlacement[] {
  return planPlacement({ roster, policies, table: initialTable(roster, PARTITIONS, policies) }, loads).table;
}

/** The replicas on the nodes that join or leave. No plan that gives them as many can copy fewer. */
function replicasBeyond(few: readonly RosterNode[], table: readonly TargetPlacement[]): number {
  const staying = new Set(few.map(({ id }) => id));
  return table.flatMap(({ primary, followers }) => [primary, ...followers]).filter((id) => !staying.has(id)).length;
}

const names = Array.from({ length: MANY }, (_, at) => `node-${at}`);
const baselineMs = measured(() => {
  for (let partition = 0; partition < PARTITIONS; partition++) ownersOf(String(partition), names, 3);
}).cpuMs;

const rows = clusters.flatMap((cluster) =>
  [
    { from: FEW, to: MANY },
    { from: MANY, to: FEW },
  ].map(({ from, to }) => {
    const table = tableOf(rosterOf(from, cluster), cluster);
    const roster = rosterOf(to, cluster);
    const rounds = Array.from({ length: ROUNDS }, () =>
      measured(() => planPlacement({ roster, policies, table }, cluster.loads)),
    );
    const plan = rounds[0]!.result;
    const cpuMs = median(rounds.map((round) => round.cpuMs));
    return {
      cluster: cluster.name,
      nodes: `${from} to ${to}`,
      'CPU, ms': Math.round(cpuMs),
      slowest: Math.round(Math.max(...rounds.map((round) => round.cpuMs))),
      '÷ baseline': Number((cpuMs / baselineMs).toFixed(2)),
      copied: previewMoves(table, plan.table).replicas.length,
      'on changed nodes': replicasBeyond(rosterOf(FEW, cluster), to > from ? plan.table : table),
      imbalance: Number(plan.imbalance.toFixed(2)),
    };
  }),
);
console.log(`One plan for ${PARTITIONS} partitions with three replicas, the median of ${ROUNDS} rounds.`);
console.log(`Baseline: ownersOf for each partition among ${MANY} names takes ${Math.round(baselineMs)} ms of CPU.`);
console.table(rows);
