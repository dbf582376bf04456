import { describe, expect, test } from 'vitest';
import type { Wire } from '@engram/contract/wire';
import type { ApiClient } from '@engram/contract/client/api-client';
import { fakeCli } from '../../../test/fake-cli.js';
import { setMinorityMode, showPartition } from './split.js';

const well: Wire<'PartitionSplit'> = {
  node: 'n1',
  partitioned: false,
  is_majority: true,
  mode: 'read_write',
  writable_share: 1,
  minority_mode: false,
  unheard_nodes: [],
  provisional_writes: 0,
  partitions: [],
  partitions_total: 0,
};
const asked: unknown[] = [];
const answering = (more: Partial<Wire<'PartitionSplit'>>): ApiClient =>
  ({
    getCluster: async () => ({ ...well, ...more }),
    postCluster: async (path: string, body: object) => (asked.push([path, body]), { ...well, ...more }),
  }) as unknown as ApiClient;

describe('engram cluster partition', () => {
  test.each([
    [{}, 0],
    [{ partitioned: true, unheard_nodes: ['n2'] }, 3],
    [{ minority_mode: true, mode: 'read_only' }, 3],
    [{ coordinator: { name: 'etcd' } }, 0],
    [{ coordinator: { name: 'etcd', problem: 'etcd responds, but accepts no changes' } }, 3],
    [{ partitioned: true, is_majority: false, mode: 'read_only' }, 4],
  ] as const)('%j exits with %i', async (more, code) => {
    expect(await showPartition(fakeCli(), answering(more), { timeout: 1 })).toBe(code);
  });

  test('says what share of the partitions a majority can write', async () => {
    const cli = fakeCli();
    await showPartition(cli, answering({ partitioned: true, writable_share: 0.539 }), { timeout: 1 });
    expect(cli.printed.out).toContain('it takes writes to 53 % of the partitions');
  });

  test('names an etcd that is away, and what to do', async () => {
    const cli = fakeCli();
    const coordinator = { name: 'etcd', problem: 'etcd does not respond: refused' };
    const client = answering({ is_majority: false, mode: 'read_only', coordinator });
    expect(await showPartition(cli, client, { timeout: 1 })).toBe(4);
    expect(cli.printed.out).toMatchInlineSnapshot(`
      "n1 has no lease from etcd, which coordinates the cluster; it takes no writes
      coordinator: etcd does not respond: refused
      repair etcd or the connection to it; the nodes then resume automatically
      "
    `);
  });

  test('says who is not heard from, and which partitions differ', async () => {
    const cli = fakeCli();
    const partitions = [
      { partition: 7, spaces: ['notes', 'travel'], primary: 'n2', mode: 'read_only', reason: 'primary_unheard' },
    ] as const;
    const more = { partitioned: true, unheard_nodes: ['n2'], provisional_writes: 4, partitions, partitions_total: 3 };
    await showPartition(cli, answering(more), { timeout: 1 });
    expect(cli.printed.out).toMatchInlineSnapshot(`
      "n1 reaches a majority of the cluster; it takes writes
      unreachable: n2
      provisional writes to hand over: 4
      partitions that differ: 3
      ┌───────────┬───────────────┬─────────┬───────────┬────────────────────────────┐
      │ partition │ spaces        │ primary │ writes    │ because                    │
      ├───────────┼───────────────┼─────────┼───────────┼────────────────────────────┤
      │ 7         │ notes, travel │ n2      │ read_only │ its primary is unreachable │
      └───────────┴───────────────┴─────────┴───────────┴────────────────────────────┘
      and 2 more
      "
    `);
  });
});

test('engram cluster minority-mode sends the word, and says how the mode ends', async () => {
  const cli = fakeCli();
  await setMinorityMode(cli, answering({ minority_mode: true, mode: 'read_only' }), true, { timeout: 1 });
  expect(asked).toEqual([['force-minority-mode', { enabled: true }]]);
  expect(cli.printed.out).toMatchInlineSnapshot(`
    "n1 reaches a majority of the cluster; it takes no writes itself
    minority mode is on; \`engram cluster minority-mode off\` ends it
    "
  `);
});
