import { runAsync } from '@engram/kernel/node';
import { SimWorld, type SimEnv } from '@engram/kernel/sim';
import { expect, test } from 'vitest';
import { createSwim, jsonMetadata, type QueryOptions, type QueryResult, type SwimNode } from '../src/index.js';
import { simulatedMachine } from '../src/testing/index.js';

type Metadata = { role: string; padding: string };
const isWorker: QueryOptions<Metadata>['filter'] = ({ metadata }) => metadata?.role === 'worker';

/** `web`, `w1` and `w2` have metadata that is too large for gossip. `asker` has just joined them, and has none of it yet. */
async function justJoined(answer = (name: string): string | Promise<string> => name) {
  const world = new SimWorld({ seed: 1 });
  const run = (ms: number, until?: () => boolean) =>
    runAsync(world, { untilMs: world.nowMs + ms, ...(until && { until }) });
  const nodes = new Map<string, SwimNode<Metadata>>();
  const boot = async (name: string, env: SimEnv): Promise<void> => {
    const node = await createSwim({
      cluster: 'test',
      name,
      listen: env.address,
      peers: ['10.0.0.1:7946'],
      metadataCodec: jsonMetadata<Metadata>(),
      metadata: { role: /^w\d/.test(name) ? 'worker' : 'web', padding: 'x'.repeat(200) },
      protocol: { gossipMs: 900 },
      clock: env.clock,
      machine: simulatedMachine(env),
    });
    node.handle(() => answer(name));
    await node.join();
    nodes.set(name, node);
  };
  for (const [index, name] of ['web', 'w1', 'w2', 'asker'].entries()) {
    await run(3_000);
    world.addNode(name, (env) => (void boot(name, env), {}), { address: `10.0.0.${index + 1}:7946` });
    await run(1_000, () => nodes.has(name));
  }
  const asker = nodes.get('asker')!;
  expect(asker.members.all.filter(({ metadataState }) => metadataState === 'pending')).toHaveLength(3);
  const ask = async (options: QueryOptions<Metadata>): Promise<QueryResult & { tookMs: number }> => {
    const startedAtMs = world.nowMs;
    let isOver = false;
    const query = asker.query('', options);
    void query.catch(() => undefined).then(() => (isOver = true));
    await run(60_000, () => isOver);
    return { ...(await query), tookMs: world.nowMs - startedAtMs };
  };
  return { world, asker, ask };
}

test('a filter gets the metadata that was pending when the query began', async () => {
  const { answers, failed } = await (await justJoined()).ask({ filter: isWorker });
  expect([[...answers.keys()].sort(), failed.size]).toEqual([['w1', 'w2'], 0]);
});

test('a member whose metadata came late has only the rest of the timeout for its answer', async () => {
  const waitedMs = (await (await justJoined()).ask({ filter: isWorker })).tookMs;
  expect(waitedMs).toBeGreaterThan(20);
  const { ask } = await justJoined(() => new Promise(() => {}));
  const { failed, tookMs } = await ask({ filter: isWorker, timeoutMs: 5_000 });
  expect([...failed.keys()].sort()).toEqual(['w1', 'w2']);
  expect(tookMs).toBeLessThanOrEqual(5_001);
});

test('a query without a filter waits for no metadata', async () => {
  const { answers, tookMs } = await (await justJoined()).ask({});
  expect(answers.size).toBe(4);
  expect(tookMs).toBeLessThan(50);
});

test.each([
  ['is silent', 2_000, 'deadline_exceeded'],
  ['dies', 50_000, 'unavailable'],
])('a member that %s before its metadata has come is in failed, and delays no other', async (_, timeoutMs, code) => {
  const { world, ask } = await justJoined();
  world.node('w2').kill('power');
  const { answers, failed, tookMs } = await ask({ filter: isWorker, timeoutMs });
  expect([[...answers.keys()], [...failed.keys()]]).toEqual([['w1'], ['w2']]);
  expect(failed.get('w2')).toMatchObject({ code, details: { member: 'w2', mayHaveRun: false } });
  expect(tookMs).toBeLessThanOrEqual(Math.min(timeoutMs + 1, 30_000));
});

test('an abort and a close end the wait for metadata', async () => {
  const { world, asker, ask } = await justJoined();
  world.node('w2').kill('power');
  const stop = new AbortController();
  world.at(world.nowMs + 10, () => stop.abort(new Error('enough')));
  const startedAtMs = world.nowMs;
  await expect(ask({ filter: isWorker, signal: stop.signal })).rejects.toThrow('enough');
  world.at(world.nowMs + 10, () => void asker.close());
  await expect(ask({ filter: isWorker })).rejects.toMatchObject({ code: 'shutting_down' });
  expect(world.nowMs - startedAtMs).toBeLessThan(50);
});

test('a filter that throws for late metadata rejects the query', async () => {
  const filter: QueryOptions<Metadata>['filter'] = ({ metadata }) => {
    if (metadata?.role === 'worker') throw new Error('broken filter');
    return false;
  };
  await expect((await justJoined()).ask({ filter })).rejects.toThrow('broken filter');
});
