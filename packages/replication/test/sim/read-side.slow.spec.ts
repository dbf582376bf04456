/** The rules of readers and consumers that need more replicas or more time than a quick test has. */
import { runAsync } from '@engram/kernel/node';
import { SimWorld } from '@engram/kernel/sim';
import { expect, test } from 'vitest';
import { StagedReplica, threeReplicas } from './three-replicas.js';

test('a reader that is idle for a minute keeps no entries', async () => {
  const { a, b, wait } = await threeReplicas();
  await a.append('two');
  await b.call((log) => log.follow(1).next());
  await a.call((log) => log.trim(2));
  await wait(61_000);
  expect(b.log.status().first).toBe(3);
});

test('a handler is told when its replica is in a minority together with the primary', async () => {
  const world = new SimWorld({ seed: 1, link: { delay: 1 } });
  const wait = (ms: number) => runAsync(world, { untilMs: world.nowMs + ms });
  const peers = Object.fromEntries([...'abcde'].map((name, at) => [name, `10.0.0.${at + 1}:7950`]));
  const [a, b] = Object.keys(peers).map((name) => new StagedReplica(world, name, { peers }));
  await wait(500);
  await a.append('one');
  let told: AbortSignal;
  const hang = (_, { signal }) => {
    told = signal;
    return new Promise(() => undefined);
  };
  b.begin((log) => log.consume('mailer', hang));
  await wait(5_000);
  expect(told.aborted).toBe(false);
  world.network.partition([[...'ab'], [...'cde']]);
  await wait(2_000);
  expect(told.aborted).toBe(true);
});

test('a snapshot whose supplier falls silent fails, and does not end', async () => {
  const bytes = Array.from({ length: 100 }, () => 'row');
  const { a, c, cutOff, wait } = await threeReplicas({ snapshot: () => ({ position: 1, bytes }) });
  const fetched = await c.call((log) => log.fetchSnapshot());
  cutOff(a);
  const reading = c.begin(async () => {
    for await (const _ of fetched.bytes);
  });
  await wait(31_000);
  expect(await reading()).toMatchObject({ code: 'unavailable' });
});

test('the primary keeps the entries that a connected follower is still to get', async () => {
  const { a, c, wait } = await threeReplicas();
  c.pause(1_000);
  const positions = await a.append(Array.from({ length: 5_000 }, () => 'x'));
  await a.call((log) => log.trim(positions.at(-1)));
  await wait(1_500);
  expect(c.texts).toHaveLength(5_001);
});
