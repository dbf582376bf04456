import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { backupServices } from '@engram/api/test/backup-services';
import { httpNode, type HttpNode } from '@engram/api/test/http-node';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../../test/fake-cli.js';

let directory: string;
let node: HttpNode;
let url: string;
/** Oldest first. */
const ids: string[] = [];
const backup = (line: string) => run(['backup', ...line.split(' '), '--url', url]);

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'engram-prune-'));
  node = await httpNode({}, {}, backupServices({ directory }));
  url = await node.server.listen({ host: '127.0.0.1', port: 0 });
  while (ids.length < 3) ids.push(JSON.parse((await backup('create --json -d nightly')).out).snapshot_id);
});
afterAll(() => node.close().then(() => rmSync(directory, { recursive: true })));

test('a backup is complete when its command returns, and its files can be read from any byte', async () => {
  const path = `/api/v1/cluster/backup/snapshot/${ids[2]}`;
  const status = (await node.server.inject(`${path}/status`)).json();
  expect(status).toMatchObject({
    status: 'complete',
    description: 'nightly',
    partitions_done: 1_024,
    timestamp: Date.parse(status.taken_at) / 1_000,
  });
  const manifest = readFileSync(join(directory, ids[2], 'manifest.json'), 'utf8');
  expect((await node.server.inject(`${path}/files/manifest.json`)).body).toBe(manifest);
  expect((await node.server.inject(`${path}/files/manifest.json?from=5`)).body).toBe(manifest.slice(5));
  expect((await node.server.inject({ method: 'POST', url: `/cluster/restore/${ids[2]}/operations` })).statusCode).toBe(
    415,
  );
});

test('pruning keeps the newest backups and the young ones, and a dry run keeps all', async () => {
  for (const [flags, code, kept, said] of [
    ['--keep 0', 2, 3, ''],
    [
      '--keep 1 --dry-run',
      0,
      3,
      `would remove ${ids[1]}\nwould remove ${ids[0]}\n2 backups, [1-9].* would be free; 1 kept\n`,
    ],
    ['--keep 1 --older-than 1d', 0, 3, '0 backups, 0 .* free again; 3 kept\n'],
    ['--keep 2', 0, 2, `removed ${ids[0]}\n1 backups?, .* free again; 2 kept\n`],
  ] as const) {
    expect(await backup(`prune ${flags}`), flags).toMatchObject({ code, out: expect.stringMatching(`^${said}$`) });
    expect(readdirSync(directory).sort(), flags).toEqual(ids.slice(-kept).sort());
  }
});
