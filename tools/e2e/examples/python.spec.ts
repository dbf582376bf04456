import { execFile, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { startServerProcess } from '../harness/server-process.js';
import { root } from '../releases/releases.js';

test('the example for Python prints what it shows', async (context) => {
  if (spawnSync('python3', ['--version']).status !== 0) context.skip('python3 is not installed');
  const dataDirectory = mkdtempSync(join(tmpdir(), 'engram-python-'));
  onTestFinished(() => rmSync(dataDirectory, { recursive: true, force: true }));
  const server = await startServerProcess({ dataDirectory });
  onTestFinished(async () => void (await server.kill('SIGKILL')));
  const file = join(root, 'docs/examples/http-client.py');
  const env = { PATH: process.env['PATH'], ENGRAM_URL: server.url };
  const { stdout } = await promisify(execFile)('python3', [file], { env });
  expect(stdout).toBe(readFileSync(file, 'utf8').split('# It prints:\n')[1]!.replaceAll(/^# /gm, ''));
});
