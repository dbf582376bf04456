/**
 * Processes of `openCluster` use the store, rate limits, locks, watches and the hub under all kinds of faults: on one directory, as clients of
 * three nodes, or two on each directory of three nodes.
 */
import { EngramError } from '@engram/kernel';
import { rateLimitStore } from '../../../src/adapters/express-rate-limit.js';
import type { Turn } from '../../../src/index.js';
import type { Client } from '../../../src/open/client/client.js';
import { faultKinds, randomFaults } from '../../../src/testing/fault-schedule.js';
import { Nemesis } from '../../../src/testing/nemesis.js';
import { swimAddressOf } from '../../../src/testing/simulated-machine.js';
import { History } from '../../porcupine/history.js';
import { judge } from '../../porcupine/judge.js';
import { Directory, key, peers, Processes, type Process } from './processes.js';

const faultsMs = 8_000;

function populate(world: Processes, layout: number): void {
  const directories = ['a', 'b', 'c'].map((id) => new Directory(id));
  if (layout === 0) for (let count = 0; count < 3; count++) world.add({ directory: directories[0]! });
  else if (layout === 1) {
    world.addNodes();
    for (let count = 0; count < 2; count++) world.add({ options: { peers, key } });
    world.add({ options: { peers: peers[0], key }, reachesOnly: peers[0]! });
  } else {
    const source = {
      name: 'all',
      refreshMs: 5_000,
      timeoutMs: 1_000,
      lookUp: async () => ({ endpoints: [1, 2, 3, 4, 5, 6].map(swimAddressOf) }),
    };
    for (const directory of [...directories, ...directories]) world.add({ directory, options: { peers: source, key } });
  }
}

export async function runClientTrial({ seed, transcript = 0 }: { seed: number; transcript?: number }) {
  const world = new Processes(seed, transcript);
  const { random, all } = world;
  const history = new History(random, () => world.nowMs, 2);
  history.readsUnderLease = true;
  const nemesis = new Nemesis(
    world.world,
    () => all,
    () => undefined,
  );
  const violations: string[] = [];
  const holders = new Set<{ readonly turn: Turn; readonly isAlive: () => boolean }>();
  const heard = new Map<Client, Set<unknown>>();
  let [isOpen, turns, lastToken] = [true, 0, 0];
  const check = (error: Error): void => {
    if (!(error instanceof EngramError && error.retryable)) violations.push(`error: ${error.stack}`);
  };

  async function hold(turn: Turn, cluster: Client, process: Process): Promise<void> {
    if ([...holders].some((other) => other.isAlive() && !other.turn.signal.aborted))
      violations.push(`locks: two holders at ${world.nowMs}`);
    if (turn.token <= lastToken) violations.push(`locks: token ${turn.token} follows ${lastToken}`);
    const holder = { turn, isAlive: () => process.isAlive && process.cluster === cluster };
    [lastToken, turns] = [turn.token, turns + 1];
    holders.add(holder);
    await cluster.host.sleep(isOpen ? random.pick([0, 50, 2_500]) : 0, { signal: turn.signal });
    holders.delete(holder);
  }

  /** A small limit never admits too many. A large one forgets hits in a crash, and must be exact again afterwards. */
  const admitted = new Map<string, number>();
  async function hit(cluster: Client, limit: number, user: string): Promise<void> {
    const limiter = rateLimitStore(cluster, `${limit}`, { timeoutMs: 30_000 });
    limiter.init({ limit, windowMs: 86_400_000 } as never);
    if ((await limiter.increment(user)).totalHits <= limit)
      admitted.set(`${limit} ${user}`, (admitted.get(`${limit} ${user}`) ?? 0) + 1);
  }

  async function checkLimits(): Promise<void> {
    for (let count = 0; count < 25; count++) await world.settle(hit(random.pick(all).cluster, 20, 'last'));
    for (const [name, count] of admitted)
      if (name.startsWith('3 ') ? count > 3 : name === '20 last' && count !== 20)
        violations.push(`limits: ${name} has admitted ${count}`);
  }

  world.program = (cluster, process) => {
    const { host } = cluster;
    const repeat = async (pauseMs: number, step: () => Promise<unknown>): Promise<void> => {
      await cluster.ready().catch(check);
      for (; isOpen && !process.isStopping; await host.sleep(1 + random.below(pauseMs))) await step();
    };
    const own = heard.set(cluster, new Set()).get(cluster)!;
    cluster.store('watched').watch('key', (value) => own.add(value));
    cluster.busOf('topic').handle(async (_, { from }) => void own.add(from));
    void repeat(250, () =>
      Promise.race([
        history.callAtRandom(cluster.store(), random.pick([300, 3_000, 10_000])).catch(check),
        host.sleep(500),
      ]),
    );
    void repeat(700, () => hit(cluster, random.pick([3, 20, 500]), `${Math.floor(world.nowMs / 4_000)}`).catch(check));
    void repeat(1_500, () => {
      const method = random.pick(['lock', 'tryLock', 'lead'] as const);
      return cluster[method]('name', (turn) => hold(turn, cluster, process), {
        leaseMs: random.pick([500, 3_000]),
      }).catch(check);
    });
  };

  /** Every process must hear of a change, and from every other process. */
  async function checkNews(): Promise<void> {
    await world.settle(random.pick(all).cluster.store('watched').set('key', 'news', { timeoutMs: 30_000 }));
    const buses = all.map(({ cluster }) => cluster.busOf('topic'));
    const { signal } = new AbortController();
    const hasSpread = (): boolean => {
      for (const from of buses)
        for (const [at, to] of buses.entries())
          if (!heard.get(all[at]!.cluster)!.has(from.name))
            from.request(to.name, Uint8Array.of(1), { signal }).catch(() => undefined);
      return all.every(({ cluster }) =>
        ['news', ...buses.map(({ name }) => name)].every((each) => heard.get(cluster)!.has(each)),
      );
    };
    if (!(await world.run(15_000, hasSpread, 300))) violations.push('news: a watch or a subscription has not resumed');
  }

  const allReady = (): Promise<unknown> => world.settle(Promise.all(all.map(({ cluster }) => cluster.ready())));
  try {
    populate(world, seed % 3);
    await world.run(400);
    await allReady();
    for (const process of all) process.diskSyncMs = random.pick([0.3, 5, 30]);
    const [nodes, fromMs] = [all.map(({ id }) => id), Math.ceil(world.nowMs) + 300];
    const kinds = [...faultKinds.filter((kind) => kind !== 'jump-wall-clock'), 'kill', 'stop', 'pause'] as const;
    nemesis.schedule(
      randomFaults(random, { nodes, kinds, fromMs, untilMs: fromMs + faultsMs, everyMs: 700, lastsMsMax: 3_000 }),
    );
    // Expiry needs half of the nodes' clocks to be right, so a single node keeps its own.
    if (seed % 3 > 0)
      nemesis.schedule([
        {
          atMs: fromMs + random.below(faultsMs),
          kind: 'jump-wall-clock',
          node: random.pick(nodes),
          byMs: random.pick([-7_200_000, 2_000, 7_200_000]),
        },
      ]);
    await world.run(faultsMs + 300);
    nemesis.repair();
    await world.run(1_000);
    isOpen = false;
    const isIdle = (process: Process): boolean =>
      process.isAlive &&
      !process.isStopping &&
      Object.values(process.cluster.metrics().calls).every(({ open }) => open === 0);
    if (!(await world.run(60_000, () => all.every(isIdle), 200))) throw new Error('calls did not end');
    await allReady();
    await checkNews();
    await checkLimits();
    await world.settle(history.scan(random.pick(all).cluster.store(), '', 30_000));
    history.end();
  } catch (error) {
    violations.push(`thrown: ${(error as Error).message}`);
  }
  violations.push(...judge(history.calls));
  const restarts = [...new Set(all.flatMap(({ role }) => role.directory ?? []))].reduce(
    (sum, { starts }) => sum + starts - 1,
    0,
  );
  const facts = { ...history.counts, turns, 'takeovers and restarts': restarts, faults: nemesis.caused.length };
  return { hash: world.world.hash(), violations, voidBecause: [], facts, lines: world.world.transcript.lines() };
}
