import { expect, test } from 'vitest';
import type { ApiClient, ClusterHealth } from '@engram/contract/client/api-client';
import { fakeCli } from '../../../test/fake-cli.js';
import { finalizeUpgrade, upgradeChecks } from './upgrade.js';

const node = (id: string, more: object = {}) => ({ id, state: 'alive', version: '0.9.0', roster: 'active', ...more });
const health = (more: object = {}): ClusterHealth =>
  ({
    quorum: true,
    under_replicated: 0,
    dead_nodes: 0,
    suspect_nodes: 0,
    nodes: [node('n1'), node('n2')],
    ...more,
  }) as unknown as ClusterHealth;
const problems = (more: object, to = '0.10.0') =>
  upgradeChecks(health(more), to).flatMap(({ what, problem }) =>
    problem === undefined ? [] : [`${what}: ${problem}`],
  );

test('a healthy cluster can go to the next release, and to a patch of its own', () => {
  for (const to of ['0.10.0', '0.9.7', '1.0.0-rc.1']) expect(problems({}, to)).toEqual([]);
});

const running = (version: string) => ({ nodes: [node('n1', { version }), node('n2', { version })] });

test('a cluster of 0.10.0 can go back to 0.9.0', () => {
  expect(problems(running('0.10.0'), '0.9.0')).toEqual([]);
});

test.each([
  ['0.9.0', '0.11.0', '0.10.0'],
  ['0.10.0', '0.8.0', '0.9.0'],
  ['0.10.0', '2.0.0', 'an intermediate release'],
])('a cluster of %s gets to %s only in steps or by a full stop, and a single node at once', (from, to, step) => {
  expect(problems(running(from), to)).toEqual([
    `one release at a time: n1 runs ${from}, n2 runs ${from}: upgrade in steps, to ${step} first, or stop all nodes and start ${to} on each`,
  ]);
  expect(problems({ nodes: [node('n1', { version: from })] }, to)).toEqual([]);
});

test.each(['0.1.0', '0.6.0', '0.8.0'])('a node of %s is named with the ways out, and no other advice', (version) => {
  const older = node('n2', { version });
  expect(problems({ quorum: false, nodes: [node('n1'), older] })).toEqual([
    `one release at a time: n2 runs ${version}: only 0.9.0 rolls to this release, so upgrade to 0.9.0 first, as its manual says, or stop all nodes and start this release on each`,
  ]);
  expect(problems({ quorum: undefined, nodes: [older] })).toEqual([]);
});

test('an upgrade that is not finalized does not keep the cluster from going back', () => {
  expect(problems({ ...running('0.10.0'), format: { finalized: 1, possible: 2, held_back_by: [] } }, '0.9.0')).toEqual(
    [],
  );
});

test.each([
  ['the versions differ', { nodes: [node('n1'), node('n2', { version: '0.10.0' })] }, '0.10.0', /0.9.0 and 0.10.0/],
  ['there is no majority', { quorum: false }, '0.10.0', /majority/],
  ['a node is dead', { dead_nodes: 1 }, '0.10.0', /1 are not: start them/],
  ['copies are missing', { under_replicated: 7 }, '0.10.0', /7 partitions/],
  [
    'the upgrade before is not finalized',
    { format: { finalized: 1, possible: 2, held_back_by: [] } },
    '0.10.0',
    /^format 1 is finalized: format 2 is possible.*engram upgrade finalize/,
  ],
  ['a node is drained', { nodes: [node('n1', { roster: 'draining' })] }, '0.10.0', /n1 does not: undrain/],
])('it says what to do when %s', (_, more, to, says) => {
  const found = problems(more, to);
  expect(found).toHaveLength(1);
  expect(found[0]).toMatch(says);
});

test('a text that is no version is refused', () => {
  expect(() => upgradeChecks(health(), 'latest')).toThrow(/not a version/);
});

test.each([
  ['finalized', 2, 'finalized: format 2 is written from now on\n'],
  ['nothing_to_finalize', 1, 'nothing to finalize: format 1 is written already, and no node reads a newer one\n'],
])('the answer %s is put into words', async (status, format, words) => {
  const cli = fakeCli();
  const client = { postCluster: async () => ({ status, format }) } as unknown as ApiClient;
  await finalizeUpgrade(cli, client, { timeout: 1 });
  expect(cli.printed.out).toBe(words);
});
