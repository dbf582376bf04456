import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { backupServices } from '@engram/api/test/backup-services';
import { httpNode } from '@engram/api/test/http-node';
import { expect, onTestFinished, test } from 'vitest';
import { run } from '../../../test/fake-cli.js';

test('pruning keeps the newest backups and the young ones, and a dry run keeps all', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'engram-prune-'));
  const node = await httpNode({}, {}, backupServices({ directory }));
  onTestFinished(() => node.close().then(() => rmSync(directory, { recursive: true })));
  const url = await node.server.listen({ host: '127.0.0.1', port: 0 });
  const backup = (line: string) => run(['backup', ...line.split(' '), '--url', url]);
  const ids: string[] = [];
  while (ids.length < 3) ids.push(JSON.parse((await backup('create --json')).out).snapshot_id);

  for (const [flags, code, kept] of [
    ['--keep 0', 2, 3],
    ['--keep 1 --dry-run', 0, 3],
    ['--keep 1 --older-than 1d', 0, 3],
    ['--keep 2', 0, 2],
  ] as const) {
    expect((await backup(`prune ${flags}`)).code, flags).toBe(code);
    expect(readdirSync(directory).sort(), flags).toEqual(ids.slice(-kept).sort());
  }
});
