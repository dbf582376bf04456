/** Three real servers lose one of them for a while, and `netsim record` judges every answer that clients got. */
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { missingHosts, SeparateHosts } from '../harness/separate-hosts.js';
import { startOnHosts } from '../harness/servers-on-hosts.js';

const netsim = resolve(import.meta.dirname, '../../../apps/netsim/bin/netsim.js');
const servers = [1, 2, 3] as const;
const clients = 4;
const limitMs = 120_000;

let hosts: SeparateHosts;
let directory: string;
const urlOf = (server: number): string => `http://${hosts.address(server)}:7432`;

async function onClientHost(...args: readonly string[]): Promise<string> {
  const [command, ...rest] = [...hosts.on(clients), ...args] as [string, ...string[]];
  return (await promisify(execFile)(command, rest, { timeout: limitMs }).catch((error: { stdout: string }) => error))
    .stdout;
}

beforeAll(async () => {
  if (missingHosts !== undefined) return;
  directory = mkdtempSync(join(tmpdir(), 'engram-history-'));
  hosts = new SeparateHosts(clients);
  startOnHosts(hosts, servers, directory, (server) => ({ ENGRAM_SERVER_HTTP_BIND: `${hosts.address(server)}:7432` }));
  for (const server of servers)
    await vi.waitFor(async () => expect(await onClientHost('curl', '-sf', `${urlOf(server)}/readyz`)).not.toBe(''), {
      timeout: limitMs,
      interval: 250,
    });
});
afterAll(() => {
  hosts?.remove();
  if (directory !== undefined) rmSync(directory, { recursive: true, force: true });
});

test.skipIf(missingHosts !== undefined)(
  'no answer breaks a promise while one server is cut off',
  { meta: { skipReason: missingHosts } },
  async () => {
    const file = join(directory, 'history.jsonl');
    const recording = onClientHost(
      ...[process.execPath, netsim, 'record', ...servers.map(urlOf)],
      ...['--for', '9s', '--rate', '150', '--out', file],
    );
    await pause(2_500);
    hosts.partition([1], [2, 3]);
    await pause(4_000);
    hosts.connect();
    const said = await recording;
    expect(said).toContain('PASSED');
    expect(said).toMatch(/ok {4}nothing-lost .* \(\d{2,}\)/);
    expect(await onClientHost(process.execPath, netsim, 'check', file)).toContain('PASSED');
  },
);
