/** The hook at the end of a conversation, with the import that it starts. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { killNodeOfAgents } from '../../harness/server-process.js';
import { root } from '../../releases/releases.js';

test('a conversation without an exchange fails an import, but not a capture', () => {
  const home = mkdtempSync(join(tmpdir(), 'engram-capture-'));
  const [data, transcript] = [join(home, 'data'), join(home, 'chat.jsonl')];
  onTestFinished(async () => {
    await killNodeOfAgents(data);
    rmSync(home, { recursive: true, maxRetries: 5 });
  });
  writeFileSync(transcript, '{"type":"summary","summary":"Cleared"}\n');
  const engram = (...argv: string[]) =>
    spawnSync(process.execPath, [join(root, 'apps/server/bin/engram.js'), ...argv, '--data-dir', data], {
      cwd: home,
      env: { PATH: process.env['PATH'], HOME: home },
      input: JSON.stringify({ transcript_path: transcript }),
      encoding: 'utf8',
    });
  expect(engram('import', transcript, '--from', 'transcript')).toMatchObject({ status: 1 });
  expect(engram('capture')).toMatchObject({ status: 0, stderr: '' });
});
