import { createSearch } from '@engram/query';
import { expect, test } from 'vitest';
import { simulateService } from '../index.js';

const shortRun = { seeds: 1, durationMs: 1_000, settleMs: 1_000, faults: [] };

/** Its first replica hangs, so it needs a timer. */
const hedgedSearch = () =>
  createSearch({
    shards: { all: { replicas: [() => new Promise(() => {}), async () => ['tea']] } },
    order: () => 0,
    key: String,
  });

test('a search that start creates without a host serves the invariant', async () => {
  let found;
  async function invariant([search]) {
    found = await search('', { limit: 1 });
  }
  await simulateService(() => ({ start: hedgedSearch, invariant }), shortRun);
  expect(found.hits).toEqual(['tea']);
});

test('a search that was created outside the simulation runs on the host of the process that calls it', async () => {
  const search = createSearch({ shards: { all: { replicas: [async () => ['tea']] } }, order: () => 0, key: String });
  let found;
  async function start() {
    found = await search('', { limit: 1 });
  }
  await simulateService(() => ({ start, invariant() {} }), shortRun);
  expect(found.hits).toEqual(['tea']);
});
