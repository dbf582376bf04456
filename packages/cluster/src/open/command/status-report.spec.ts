import { expect, test } from 'vitest';
import { statusReport } from './status-report.js';

const metrics = { hasQuorum: true, partitions: { total: 64, underReplicated: 0 } };
const withoutMap = { hasQuorum: false, partitions: { total: 0 } };
const members = [{ id: 'b', address: 'b:7946', state: 'dead' }];

test.each([
  ['one dead node', { members }, true, /takes writes.*Clients of this node: 2\.$/s],
  ['an open upgrade', { format: 4 }, false, /run finalize/],
  ['a failure', { failure: 'the disk' }, false, /has failed: the disk/],
  ['a lost majority', { lostMajority: { absent: ['b', 'c'] } }, false, /start b, c/],
  ['too few founders', { waitsFor: 'waiting for 1 more', metrics: withoutMap }, false, /waits for: 1 more\.$/],
  ['lost disks', { members, metrics: withoutMap }, false, /no majority.*engram-cluster recover/s],
])('status explains %s', (_, changes, isServing, words) => {
  const report = statusReport({ node: 'a', format: 5, clients: 2, members: [], metrics, ...changes });
  expect([report.isServing, report.lines.join('\n')]).toEqual([isServing, expect.stringMatching(words)]);
});

test.each([
  [['alive'], false],
  [['alive', 'dead'], true],
])('status lists the members %j, and advises a recovery only if one is dead', (states, advises) => {
  const { lines } = statusReport({
    format: 5,
    members: states.map((state) => ({ id: 'b', address: 'b:1', state })),
    metrics: { ...metrics, hasQuorum: false },
  });
  expect([lines[1], /Format: 5/.test(lines), /recover/.test(lines)]).toEqual(['  b  b:1  alive', true, advises]);
});
