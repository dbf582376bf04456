import { expect, test } from 'vitest';
import { planCapacity, type Needs } from './plan.js';

const needs: Needs = {
  ...{ memories: 3_000, bytes: 4_000, dimensions: 0, writes: 0, recalls: 0, keyRequests: 0, copies: 1, spaces: 1 },
  ...{ failures: 0, headroom: 0.3, ram: 16e9, disk: 256e9, backups: 0, archiveSeconds: 0, slowness: 1 },
};
const using = (...megabytes: number[]) => megabytes.map((each) => ({ memories: 3_000, usedBytes: each * 1e6 }));
/** In megabytes, without the headroom. */
const planned = (more: Partial<Needs>) => Math.round((planCapacity({ ...needs, ...more }).node.ram_bytes * 0.7) / 1e6);

test.each<[string, Partial<Needs>, number]>([
  ['a node that uses less than the model', { present: using(100) }, 153],
  ['a node that uses more', { present: using(358) }, 358],
  ['the fullest of three', { present: using(200, 900, 300), copies: 3, failures: 1 }, 900],
  ['a lone node that gets two more copies', { present: using(358), copies: 3, failures: 1 }, 358],
  ['fewer memories', { present: using(358), memories: 10 }, 358],
  ['ten times the memories', { present: using(1_300), memories: 30_000 }, 10_150],
  ['ten times the memories of a node that has only garbage', { present: using(290), memories: 30_000 }, 290],
])('the RAM that is planned for %s', (_what, more, megabytes) => {
  expect(planned(more)).toBe(megabytes);
});

test('what does not fit into --ram is spread over more nodes, or else is a problem', () => {
  const spread = planCapacity({ ...needs, present: using(6_000), ram: 4e9, spaces: 100 });
  expect([spread.nodes, spread.problems]).toEqual([3, []]);
  expect(spread.nodes * spread.node.ram_bytes * 0.7).toBeGreaterThanOrEqual(6e9);
  expect(planCapacity({ ...needs, present: using(290), ram: 4e8 }).problems).toEqual([
    expect.stringContaining('a node needs 0.29 GB of the 0.28 GB'),
  ]);
});
