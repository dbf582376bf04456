import { expect, test } from 'vitest';
import { someOf } from '../../../../tools/testing/test-tier.js';
import { smallLayOut } from './short-log.js';
import { TestCluster } from './test-cluster.js';

test.each(
  someOf([
    [
      { kind: 'drain', node: 'n2' },
      { kind: 'undrain', node: 'n2' },
    ],
    [
      { kind: 'set-policies', policies: { ack: 'local' } },
      { kind: 'set-policies', policies: { ack: 'quorum' } },
    ],
  ]),
)('a node that has missed %j does not report its reversal as done', async (missed, reversal) => {
  const cluster = await TestCluster.formed({ seed: 1, nodes: 3, partitions: 1, tuning: smallLayOut });
  const { network } = cluster.world;
  const stale = cluster.node('n3');
  network.partition([['n1', 'n2'], ['n3']]);
  expect(await cluster.ask(cluster.node('n1'), missed)).toEqual({ kind: 'done', changed: true });
  expect(await cluster.ask(stale, reversal)).toMatchObject({ kind: 'refused', code: 'unavailable' });
  network.heal();
  expect(await cluster.ask(stale, reversal)).toEqual({ kind: 'done', changed: true });
  expect(await cluster.ask(stale, reversal)).toEqual({ kind: 'done', changed: false });
});
