import type { Orchestrator } from './blob-service.js';
import type { Programs } from './programs.js';
import { underKubernetes } from './under-kubernetes.js';
import { underPm2 } from './under-pm2.js';

export interface ServiceCase {
  readonly start: (programs: Programs) => Promise<Orchestrator>;
  /** Each case begins with three nodes. A number scales to it. */
  readonly steps: string;
  readonly megabytes: number;
}

const steps = '10,3,1,3,4,rollout,drain,8,rollout';

export const serviceCases: Readonly<Record<string, ServiceCase>> = {
  defaults: {
    start: (programs) => underKubernetes(programs, 'deployment', { hasDefaults: true }),
    steps,
    megabytes: 0.1,
  },
  deployment: { start: (programs) => underKubernetes(programs, 'deployment'), steps, megabytes: 100 },
  statefulset: {
    start: (programs) => underKubernetes(programs, 'statefulset'),
    steps: 'rollout,drain,5,3,5,rollout',
    megabytes: 10,
  },
  pm2: { start: underPm2, steps: 'rollout,rollout,rollout', megabytes: 10 },
};
