/** The two kinds of runs, of membership and of whole clusters, behind one set of functions. */
import { EngramError } from '@engram/kernel';
import { clusterCommandOf, clusterPlanOf, type ClusterChoices, type ClusterPlan } from './clusters/plan.js';
import type { ClusterReport, runCluster } from './clusters/run-cluster.js';
import type { ClusterScenario } from './clusters/scenario.js';
import { clusterScenarios } from './clusters/scenarios.js';
import { memoriesStorm, memoryScenarios } from './memories/scenarios.js';
import { named } from './named.js';
import { commandOf, planOf, type Plan, type PlanChoices } from './plan.js';
import { plantedBugNamed } from './planted-bugs/index.js';
import { runPlan, type RunReport } from './run-plan.js';
import type { Scenario } from './scenario.js';
import { scenarios } from './scenarios/index.js';

export type AnyScenario = Scenario | ClusterScenario;
export type AnyPlan = Plan | ClusterPlan;
export type ReportOf<P extends AnyPlan> = P extends ClusterPlan ? ClusterReport : RunReport;
export type AnyReport = ReportOf<AnyPlan>;

export const isClusterPlan = (plan: AnyPlan): plan is ClusterPlan => 'kind' in plan && plan.kind === 'cluster';
const isClusterScenario = (scenario: AnyScenario): scenario is ClusterScenario => !('preset' in scenario);

const all = [...clusterScenarios, ...memoryScenarios, ...scenarios];

/** The scenarios with this name, or those of a group: `all`, `clusters`, `memories` or `membership`. */
export function scenariosNamed(name: string): readonly AnyScenario[] {
  const groups: Readonly<Record<string, readonly AnyScenario[]>> = {
    all,
    clusters: clusterScenarios,
    memories: memoryScenarios,
    membership: scenarios,
  };
  return groups[name] ?? [anyScenarioNamed(name)];
}

/** Throws `invalid_argument` with the nearest name if the name is unknown. */
export const anyScenarioNamed = (name: string): AnyScenario => named<AnyScenario>('scenario', name, all);

/** Throws `invalid_argument` for choices that the scenario does not have. */
export function anyPlanOf(scenario: AnyScenario, choices: PlanChoices & ClusterChoices): AnyPlan {
  const { flaw, preset, loss, lifeguard = true, habits, faults } = choices;
  const refuse = (isFor: string, flags: Readonly<Record<string, unknown>>): void => {
    const given = Object.keys(flags).filter((flag) => flags[flag] !== undefined);
    if (given.length > 0)
      throw new EngramError('invalid_argument', `${given.join(' and ')} does not apply to ${scenario.name}`, {
        hint: `It is for ${isFor}. \`netsim scenarios\` lists all kinds.`,
      });
  };
  if (scenario !== memoriesStorm) refuse(memoriesStorm.name, { '--habits': habits, '--faults': faults });
  if (!isClusterScenario(scenario)) {
    if (flaw !== undefined) plantedBugNamed(flaw);
    return planOf(scenario, choices);
  }
  refuse('the scenarios of membership', {
    '--preset': preset,
    '--loss': loss,
    '--no-lifeguard': !lifeguard || undefined,
  });
  return clusterPlanOf(scenario, choices);
}

/** Loads the code of the nodes on first use, because the scenarios of membership do not need it. */
export const runClusterPlan: typeof runCluster = async (plan, options) =>
  (await import('./clusters/run-cluster.js')).runCluster(plan, options);

/** @param transcript Number of trace lines that the report of a cluster keeps. */
export async function reportOf<P extends AnyPlan>(plan: P, transcript?: number): Promise<ReportOf<P>> {
  const { report } = isClusterPlan(plan) ? await runClusterPlan(plan, { transcript }) : runPlan(plan);
  return report as ReportOf<P>;
}

/** The command that runs the plan again. */
export const anyCommandOf = (plan: AnyPlan): string => (isClusterPlan(plan) ? clusterCommandOf(plan) : commandOf(plan));
