import express from 'express';
import { rateLimit } from 'express-rate-limit';
import { expect, test } from 'vitest';
import { rateLimitStore } from '../../src/adapters/express-rate-limit.js';
import { nodesOfTest, serve } from './real-nodes.js';
import { site } from './session-site.js';

const serveWith = (...limiters) => serve(express().use(...limiters, (_request, response) => response.end()));
const countOf = (all, wanted) => all.filter((each) => each === wanted).length;

test('exactly 20 of 150 concurrent requests to three nodes pass', async () => {
  const nodes = await nodesOfTest(3);
  const urls = await Promise.all(
    nodes.map((node) => serveWith(rateLimit({ limit: 20, windowMs: 3_600_000, store: rateLimitStore(node, 'api') }))),
  );
  const statuses = await Promise.all(Array.from({ length: 150 }, async (_, at) => (await fetch(urls[at % 3])).status));
  expect([countOf(statuses, 200), countOf(statuses, 429)]).toEqual([20, 130]);
});

test('the next node knows each login and each logout, also while a node fails', async () => {
  const nodes = await nodesOfTest(3);
  const sites = await Promise.all(nodes.map((node) => site(node)));
  const before = await sites[2].login();
  async function visit(at) {
    const [one, next] = [sites[at % 2], sites[(at + 1) % 2]];
    const cookie = await one.login();
    if (at === 20) void nodes[2].close();
    const known = await next.user(cookie);
    await next.ask('/logout', cookie);
    return [known, await one.user(cookie)];
  }
  for (let at = 0; at < 60; at += 10)
    for (const seen of await Promise.all(Array.from({ length: 10 }, (_, more) => visit(at + more))))
      expect(seen).toEqual([{ name: 'ann' }, null]);
  expect(await sites[0].user(before)).toEqual({ name: 'ann' });
});
