/** What the processes of `openCluster` do beside their calls of the store. */
import { rateLimitStore } from '../../../src/adapters/express-rate-limit.js';
import type { Turn } from '../../../src/index.js';
import type { Client } from '../../../src/open/client/client.js';
import type { Deployment, Instance } from './deployment.js';
import { socketIo, topics } from './messages.js';
import type { Trial, Workload } from './trial.js';

export const workloads: readonly ((trial: Trial<Deployment>) => Workload)[] = [
  locks,
  rateLimits,
  news,
  topics,
  socketIo,
];

/** A name has one holder at a time, and its tokens rise. */
function locks(trial: Trial<Deployment>): Workload {
  const { random, cluster: world } = trial;
  const holders = new Set<() => boolean>();
  let lastToken = 0;

  async function hold({ token, signal }: Turn, cluster: Client, process: Instance): Promise<void> {
    const { losses } = trial;
    if ([...holders].some((holds) => holds())) trial.violate(`locks: two holders at ${world.nowMs}`);
    if (token <= lastToken) trial.violate(`locks: token ${token} follows ${lastToken} at ${world.nowMs}`);
    const holds = (): boolean =>
      process.isAlive && process.cluster === cluster && losses === trial.losses && !signal.aborted;
    lastToken = token;
    trial.count('turns');
    holders.add(holds);
    await cluster.host.sleep(trial.phase === 'open' ? random.pick([0, 50, 2_500]) : 0, { signal });
    holders.delete(holds);
  }

  return {
    start: (cluster, process) =>
      void trial.repeat(process, 1_500, () => {
        const [method, leaseMs] = [random.pick(['lock', 'tryLock', 'lead'] as const), random.pick([500, 3_000])];
        return cluster[method]('name', (turn) => hold(turn, cluster, process), { leaseMs });
      }),
    async check() {
      const process = random.pick(trial.processes);
      await trial.on(process, (handle) => handle.lock('name', (turn) => hold(turn, process.cluster, process)));
    },
  };
}

/** A small limit never admits too many. A large one forgets hits in a crash, and must be exact again afterwards. */
function rateLimits(trial: Trial<Deployment>): Workload {
  const { random, cluster: world } = trial;
  const limits = [3, 20, 500];
  const limiterOf = (cluster: Client, limit: number) => rateLimitStore(cluster, `${limit}`, { timeoutMs: 30_000 });
  const admitted = new Map<string, number>();

  async function hit(cluster: Client, limit: number, user: string): Promise<void> {
    const { losses } = trial;
    const limiter = limiterOf(cluster, limit);
    limiter.init({ limit, windowMs: 86_400_000 } as never);
    if ((await limiter.increment(`${user} ${losses}`)).totalHits > limit || losses !== trial.losses) return;
    const name = `${limit} ${user} ${losses}`;
    admitted.set(name, (admitted.get(name) ?? 0) + 1);
  }

  return {
    start: (cluster, process) =>
      void trial.repeat(process, 700, () =>
        hit(cluster, random.pick(limits), `${Math.floor(world.nowMs / 4_000 / trial.slowdown)}`),
      ),
    async check() {
      for (let count = 0; count < 25; count++)
        await world.settle(hit(random.pick(trial.processes).cluster, 20, 'last'));
      const last = admitted.get(`20 last ${trial.losses}`);
      if (last !== 20) trial.violate(`limits: a limit of 20 has admitted ${last} of 25`);
      for (const [name, count] of admitted)
        if (name.startsWith('3 ') && count > 3) trial.violate(`limits: ${name} has admitted ${count}`);
      for (const limit of limits) await trial.clear(limiterOf(trial.processes[0]!.cluster, limit).prefix!);
    },
  };
}

/** In the end, every process must hear of a change. */
function news(trial: Trial<Deployment>): Workload {
  const heard = new Map<Instance, Set<unknown>>();
  return {
    start(cluster, process) {
      const own = heard.set(process, new Set()).get(process)!;
      cluster.store('watched').watch('key', (value) => own.add(value));
    },
    async check() {
      const { processes } = trial;
      await trial.on(trial.random.pick(processes), (handle) => handle.store('watched').set('key', 'news'));
      const hasSpread = (): boolean => processes.every((process) => heard.get(process)!.has('news'));
      if (!(await trial.cluster.run(15_000, hasSpread, 300))) trial.violate('news: a watch has not resumed');
      await trial.clear('watched');
    },
  };
}
