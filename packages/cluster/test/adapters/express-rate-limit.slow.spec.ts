import express from 'express';
import { rateLimit } from 'express-rate-limit';
import { expect, test } from 'vitest';
import { rateLimitStore } from '../../src/adapters/express-rate-limit.js';
import { nodesOfTest, serve } from './real-nodes.js';
import { simulatedNodes } from './simulated-nodes.js';

const serveWith = (...limiters) => serve(express().use(...limiters, (_request, response) => response.end()));

test('limiters count apart, any key counts, and a reset count does not fall below zero', async () => {
  const [node] = await nodesOfTest(1);
  const [store, other] = [rateLimitStore(node, 'login'), rateLimitStore(node, 'api')];
  const keyGenerator = ({ headers }) => headers['x-key'];
  const limiter = rateLimit({ limit: 1, windowMs: 3_600_000, keyGenerator, store });
  const url = await serveWith(rateLimit({ limit: 99, keyGenerator, store: other }), limiter);
  const key = 'k'.repeat(5_000);
  const statusOf = async (headers) => (await fetch(url, { headers })).status;
  for (const headers of [{}, { 'x-key': key }])
    expect([await statusOf(headers), await statusOf(headers)]).toEqual([200, 429]);

  await store.decrement(key);
  const { totalHits, resetTime } = await limiter.getKey(key);
  expect(totalHits).toBe(1);
  expect(resetTime - Date.now()).toBeGreaterThan(60_000);
  await limiter.resetKey(key);
  await store.decrement(key);
  expect([await statusOf({ 'x-key': key }), await statusOf({ 'x-key': key })]).toEqual([200, 429]);
  await store.resetAll();
  expect(await statusOf({})).toBe(200);
  expect(() => rateLimitStore(node)).toThrow('name');
  expect(() => rateLimitStore(Promise.resolve(node), 'api')).toThrow('resolves with');
});

test('each request counts once through a failover, the window ends, and a minority admits nothing', async () => {
  const cluster = await simulatedNodes();
  const primary = cluster.primaryOf('');
  const others = cluster.nodes.filter((each) => each !== primary);
  const hit = (at) =>
    others[at % 2].within(async (node) => (await rateLimitStore(node, 'api').increment('ann')).totalHits);
  const hits = Array.from({ length: 150 }, (_, at) => cluster.sleep(at).then(() => hit(at)));
  await cluster.run(15);
  primary.kill('power');
  expect((await cluster.settle(Promise.all(hits))).sort((a, b) => a - b)).toEqual(hits.map((_, at) => at + 1));

  await cluster.run(61_000);
  expect(await cluster.settle(hit(0))).toBe(1);
  others[1].kill();
  await expect(cluster.settle(hit(0))).rejects.toMatchObject({ name: 'EngramError' });
});
