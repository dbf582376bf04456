import { EngramError } from '@engram/kernel';
import { expect, test } from 'vitest';
import type { ApiClient } from '@engram/contract/client/api-client';
import { diagnostics } from './diagnostics.js';
import { fakeCli } from '../../../test/fake-cli.js';

test('a node that does not answer is asked once, named, and makes the result partial', async () => {
  const asked: string[] = [];
  const node = (name: string, answers: boolean): ApiClient =>
    ({
      members: async () => ({
        mode: 'distributed',
        members: [
          { id: 'one', self: true, state: 'alive' },
          { id: 'two', self: false, state: 'dead', http: 'two:7432' },
          { id: 'three', self: false, state: 'dead' },
        ],
      }),
      at: (address: string) => node(address, false),
      metrics: async () => {
        asked.push(name);
        if (!answers) throw new EngramError('unavailable', 'no node responds at two:7432');
        return '# TYPE engram_up gauge\nengram_up 1\n';
      },
      document: async (path: string) => {
        if (path !== 'cluster/backup/snapshots') return { spaces: ['a', 'b'] };
        throw new EngramError('not_ready', 'this node keeps no backups', { details: { statusCode: 503 } });
      },
      close: () => undefined,
    }) as unknown as ApiClient;
  const cli = fakeCli();
  expect(await diagnostics(cli, node('one', true), { timeout: 1, json: true })).toBe(3);
  expect(asked).toEqual(['one', 'two:7432']);
  expect(cli.printed.err).toBe(
    'not asked: two: no node responds at two:7432\nnot asked: three: no address of three is known\n',
  );
  expect(JSON.parse(cli.printed.out)).toMatchObject({
    nodes: {
      one: {
        metrics: ['engram_up 1'],
        documents: {
          'system/status': { spaces: 2 },
          'cluster/backup/snapshots': { error: { code: 'not_ready', message: 'this node keeps no backups' } },
        },
      },
      two: { error: { code: 'unavailable' } },
    },
  });
});

test('the report names neither the space nor the id of a damaged memory', async () => {
  const documents: Record<string, unknown> = {
    'system/health': {
      reasons: ['2 memories are damaged on the disk of this node: ann/tea, bob/rent; the disk is full'],
    },
    'cluster/backup/snapshots': [{ error: 'The memory tea in space ann is damaged, and no replica has it.' }],
  };
  const client = {
    members: async () => ({ members: [{ id: 'one', self: true }] }),
    metrics: async () => '',
    document: async (path: string) => documents[path],
  } as unknown as ApiClient;
  const cli = fakeCli();
  await diagnostics(cli, client, { timeout: 1, json: true });
  expect(JSON.parse(cli.printed.out).nodes.one.documents).toEqual({
    'system/health': { reasons: ['2 memories are damaged on the disk of this node: …; the disk is full'] },
    'cluster/backup/snapshots': [{ error: 'The memory … is damaged, and no replica has it.' }],
  });
});
