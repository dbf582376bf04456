import type { FaultKind } from '@engram/cluster/internal/simulation';
import { EngramError, Random } from '@engram/kernel';
import { commandName } from '../command-name.js';
import type { Habit } from '../model/habits.js';
import { memoriesStorm } from '../memories/scenarios.js';
import { endOf, nodesOf, type ClusterFault } from './fault.js';
import { clusterFlawNamed } from './flaws.js';
import { calmMs, type ClusterScenario } from './scenario.js';
import { clusterScenarioNamed } from './scenarios.js';

/** Everything that determines the run of a cluster, as plain data. */
export interface ClusterPlan {
  readonly kind: 'cluster';
  readonly scenario: string;
  readonly seed: string;
  /** The nodes that form the cluster. */
  readonly names: readonly string[];
  readonly schedule: readonly ClusterFault[];
  /** When the clients stop to write. */
  readonly quietAtMs: number;
  /** The name of the planted bug, if any. */
  readonly flaw?: string;
  /** Present if whole nodes run. */
  readonly memories?: MemorySettings;
}

export interface MemorySettings {
  readonly partitions: number;
  readonly clients: number;
  /** The longest pause of a client between two requests. */
  readonly pauseMsMax: number;
  readonly habits: readonly Habit[];
  /** The kinds of random faults, if they were chosen and not drawn. */
  readonly faults?: readonly FaultKind[];
}

export interface ClusterChoices {
  readonly seed: string;
  readonly nodes?: number | undefined;
  readonly flaw?: string | undefined;
  readonly habits?: readonly Habit[] | undefined;
  readonly faults?: readonly FaultKind[] | undefined;
}

/** With more nodes, some would be primary of nothing. */
const nodesMost = 6;

/** Throws `invalid_argument` for an unknown flaw, or a number of nodes that the scenario does not support. */
export function clusterPlanOf(scenario: ClusterScenario, choices: ClusterChoices): ClusterPlan {
  const { seed, flaw } = choices;
  const random = Random.fromSeed(seed);
  const drawn = scenario.memories?.(random.fork('settings'));
  const needed = flaw === undefined ? undefined : clusterFlawNamed(flaw);
  const faults = choices.faults ?? needed?.faults;
  const memories = drawn && {
    partitions: drawn.partitions,
    clients: drawn.clients,
    pauseMsMax: drawn.pauseMsMax,
    habits: choices.habits ?? needed?.habits ?? drawn.habits,
    ...(faults && { faults }),
  };
  const nodes = choices.nodes ?? drawn?.nodes ?? 3;
  checkNodes(scenario, nodes);
  const names = Array.from({ length: nodes }, (_, index) => `n${index + 1}`);
  const schedule = scenario
    .schedule(names, random.fork(`faults of ${scenario.name}`), memories)
    .toSorted((a, b) => a.atMs - b.atMs);
  checkNames(scenario.name, names, schedule);
  return {
    kind: 'cluster',
    scenario: scenario.name,
    seed,
    names,
    ...withSchedule(scenario, schedule),
    ...(flaw !== undefined && { flaw }),
    ...(memories && { memories }),
  };
}

function checkNodes({ name, nodesLeast = 3 }: ClusterScenario, nodes: number): void {
  if (Number.isSafeInteger(nodes) && nodes >= nodesLeast && nodes <= nodesMost) return;
  throw new EngramError('invalid_argument', `${name} runs with ${nodesLeast} to ${nodesMost} nodes, not ${nodes}`, {
    hint: 'Give another --nodes.',
  });
}

/** A fault of a node that does not exist would have no effect, and the run would prove nothing. */
function checkNames(scenario: string, names: readonly string[], schedule: readonly ClusterFault[]): void {
  const known = new Set([...names, ...schedule.flatMap((fault) => (fault.kind === 'join' ? [fault.node] : []))]);
  const unknown = schedule.flatMap(nodesOf).find((name) => !known.has(name));
  if (unknown !== undefined)
    throw new EngramError(
      'invalid_argument',
      `${scenario} has a fault of ${unknown}, which is not a node of the cluster`,
      {
        hint: `Its nodes are ${[...known].join(', ')}.`,
      },
    );
}

/** The faults, and the time that follows from them. */
export function withSchedule(
  { afterwardsMs = 10_000 }: ClusterScenario,
  schedule: readonly ClusterFault[],
): Pick<ClusterPlan, 'schedule' | 'quietAtMs'> {
  return { schedule, quietAtMs: Math.max(calmMs, ...schedule.map(endOf)) + afterwardsMs };
}

/** The command that runs the plan again. */
export function clusterCommandOf({ scenario, seed, names, flaw, memories }: ClusterPlan): string {
  const nodes = names.length === 3 && !memories ? undefined : names.length;
  const habits = scenario === memoriesStorm.name ? memories?.habits.join() || 'none' : undefined;
  const flags = Object.entries({ seed, nodes, habits, faults: memories?.faults?.join(), flaw });
  return `${commandName} run ${scenario}${flags.map(([name, value]) => (value === undefined ? '' : ` --${name} ${value}`)).join('')}`;
}

/** Checks the parts of a plan from a file that running it would not check. Throws `invalid_argument`. */
export function checkClusterPlan({ scenario, names, schedule, flaw, quietAtMs, memories }: ClusterPlan): void {
  checkNodes(clusterScenarioNamed(scenario), names.length);
  checkNames(scenario, names, schedule);
  if (flaw !== undefined) clusterFlawNamed(flaw);
  const counts = memories ? [memories.partitions, memories.clients, memories.pauseMsMax] : [];
  if (
    !counts.every((count) => Number.isInteger(count) && count >= 1 && count <= 1_024) ||
    !Array.isArray(memories ? memories.habits : [])
  )
    throw new EngramError(
      'invalid_argument',
      'whole nodes need habits, and partitions, clients and pauses from 1 to 1024',
    );
  if (!(quietAtMs > 0 && quietAtMs <= quietAtMsMax))
    throw new EngramError('invalid_argument', `clients write for at most ${quietAtMsMax} ms, not ${quietAtMs}`);
}

const quietAtMsMax = 3_600_000;
