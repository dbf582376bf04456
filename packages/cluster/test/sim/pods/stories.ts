/** What a trial of pods plays: the plan of a seed, or a named story with the timing of a seed. */
import { Random } from '@engram/kernel';
import {
  changeInWords,
  defaultGraceMs,
  planOf,
  podCounts,
  withCrash,
  type OrchestratorPlan,
  type PodChange,
} from '../../../src/testing/orchestrator/plan.js';

export interface PodSetUp {
  readonly seed: number;
  readonly size: number;
  readonly partitions: number;
  /** Whether SIGTERM calls `leave({ permanent: true })`. */
  readonly isPermanent: boolean;
  /** Whether the probe passes for good once `ready()` has resolved, or asks `waitsFor` each time. */
  readonly probe: 'ready' | 'waitsFor';
  readonly plan: OrchestratorPlan;
}

/** Each is a Deployment with Kubernetes' defaults. Even seeds leave permanently. */
export const stories: Record<string, { readonly size: number; readonly changes: readonly PodChange[] }> = {
  'rollout-of-8': { size: 8, changes: [{ kind: 'rollout' }] },
  '10-to-3': { size: 10, changes: [{ kind: 'scale', to: 3 }] },
  'deploy-then-crash': {
    size: 3,
    changes: [{ kind: 'rollout' }, { kind: 'wait', ms: 20_000 }, { kind: 'crash', of: 'machine' }],
  },
  '3-to-1': {
    size: 3,
    changes: [
      { kind: 'scale', to: 2 },
      { kind: 'wait', ms: 1_000 },
      { kind: 'scale', to: 1 },
      { kind: 'wait', ms: 12_000 },
      { kind: 'scale', to: 3 },
    ],
  },
};

export function setUpOf(seed: number, story?: string): PodSetUp {
  const random = Random.fromSeed(seed).fork('pods');
  const service = { seed, isPermanent: seed % 2 === 0, probe: random.pick(['ready', 'waitsFor'] as const) };
  if (story !== undefined) {
    if (!stories[story]) throw new Error(`--story wants one of ${Object.keys(stories).join(', ')}, not ${story}`);
    const { size, changes } = stories[story];
    return { ...service, size, partitions: 8, plan: planOf(random, size, { changes }) };
  }
  const size = random.pick(podCounts);
  const controller = random.chance(0.6) ? 'deployment' : 'stateful-set';
  const keepsDisks = controller === 'stateful-set' && random.chance(0.75);
  const graceMs = random.chance(0.08) ? random.pick([100, 1_000, 3_000]) : defaultGraceMs;
  const plan = planOf(random, size, { controller, keepsDisks, graceMs });
  const changes = random.chance(0.4) ? withCrash(random, plan.changes) : plan.changes;
  const partitions = random.chance(0.02) ? 64 : random.pick([1, 2, 4, 4, 4, 8]);
  const age: PodChange = { kind: 'wait', ms: random.pick([0, 1_000, 2_000, 3_000, 12_000]) };
  return { ...service, size, partitions, plan: { ...plan, changes: [age, ...changes] } };
}

export function setUpInWords({ size, partitions, isPermanent, probe, plan }: PodSetUp): string {
  const policy = plan.controller === 'deployment' ? '' : plan.isOrdered ? 'ordered ' : 'parallel ';
  const settings = [
    `${policy}${plan.controller} of ${size}`,
    plan.keepsDisks ? 'lasting disks' : 'no disks',
    isPermanent ? 'permanent leave' : 'plain leave',
    `${partitions} partitions`,
    `grace ${plan.graceMs}`,
    `probe ${probe} every ${plan.probeEveryMs}`,
  ];
  return `${settings.join(', ')}: ${plan.changes.map(changeInWords).join('; ')}`;
}
