/** The keys of two running nodes are rotated, as the runbook does it. Both read the same file. */
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { resolveConfig } from '@engram/cli/config';
import { startServer, type RunningServer } from '../src/server.js';
import { run } from '@engram/cli/test/fake-cli';
import { quickFetch } from '@engram/api/test/quick-tier';

vi.setConfig({ expect: { poll: { timeout: 60_000 } } });

let directory: string;
let keysFile: string;
const running: RunningServer[] = [];
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'engram-keyring-'));
  keysFile = join(directory, 'keys');
});
afterEach(async () => {
  await Promise.all(running.splice(0).map((server) => server.close('the test is done')));
  rmSync(directory, { recursive: true, force: true });
});

async function start(name: string, file: string, seed?: string): Promise<RunningServer> {
  const loaded = resolveConfig({
    env: {
      ENGRAM_NODE_DATA_DIR: join(directory, name),
      ENGRAM_NODE_ID: name,
      ENGRAM_CLUSTER_ENABLED: 'true',
      ENGRAM_CLUSTER_SWIM_BIND: '127.0.0.1:0',
      ENGRAM_CLUSTER_SWIM_PRESET: 'fast',
      ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '2',
      ENGRAM_CLUSTER_SWIM_KEYS_FILE: file,
      ...(seed !== undefined && { ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: seed }),
    },
    flags: { httpPort: '0', grpcPort: '0' },
  });
  const server = await startServer(loaded, pino({ level: 'silent' }), { reloadEveryMs: 20 });
  running.push(server);
  return server;
}

const keyring = (...argv: string[]) => run(['keyring', ...argv]);
const idsOf = (file: string): number => readFileSync(file, 'utf8').trim().split('\n').length;

interface Listed {
  readonly node: string;
  readonly state: string;
  readonly keys: string[];
}

test('a key is added, used and removed while nodes run, and no step that would part them is possible too early @slow', async () => {
  const [, old = ''] = /added key (\w+)/.exec((await keyring('add', keysFile)).out) ?? [];
  const behind = join(directory, 'keys-of-two');
  writeFileSync(behind, readFileSync(keysFile));
  const one = await start('one', keysFile);
  await start('two', behind, one.swimAddress);
  const url = ['--url', `http://${one.httpAddress}`];
  const list = async (): Promise<string[]> =>
    (JSON.parse((await keyring('list', '--json', ...url)).out) as Listed[]).map(
      ({ node, state, keys }) => `${node} ${state} ${keys.join(' ')}`,
    );
  await expect.poll(list).toEqual([`one alive ${old}`, `two alive ${old}`]);

  const [, added = ''] = /added key (\w+)/.exec((await keyring('add', keysFile)).out) ?? [];
  await expect.poll(list).toEqual([`one alive ${old} ${added}`, `two alive ${old}`]);
  const early = await keyring('use', keysFile, added, ...url);
  expect([early.code, early.err]).toEqual([1, expect.stringContaining('two would not understand the others')]);
  writeFileSync(behind, readFileSync(keysFile));
  await expect.poll(list).toEqual([`one alive ${old} ${added}`, `two alive ${old} ${added}`]);

  expect((await keyring('use', keysFile, added, ...url)).code).toBe(0);
  await expect.poll(list).toEqual([`one alive ${added} ${old}`, `two alive ${old} ${added}`]);
  const tooEarly = await keyring('remove', keysFile, old, ...url);
  expect([tooEarly.code, tooEarly.err]).toEqual([1, expect.stringContaining('two would not be understood any more')]);
  writeFileSync(behind, readFileSync(keysFile));
  await expect.poll(list).toEqual([`one alive ${added} ${old}`, `two alive ${added} ${old}`]);

  expect((await keyring('remove', keysFile, old, ...url)).code).toBe(0);
  writeFileSync(behind, readFileSync(keysFile));
  await expect.poll(list).toEqual([`one alive ${added}`, `two alive ${added}`]);
  expect(idsOf(keysFile)).toBe(1);
});

test('a broken file of keys leaves the previous ones in use, and the health report says so without a key @slow', async () => {
  await keyring('add', keysFile);
  const before = readFileSync(keysFile, 'utf8');
  const one = await start('one', keysFile);
  const warnings = async (): Promise<string[]> =>
    ((await (await quickFetch(`http://${one.httpAddress}/health`)).json()) as { warnings: string[] }).warnings;

  writeFileSync(keysFile, `${before.slice(0, 20)}\n`);

  await expect.poll(warnings).toEqual([expect.stringContaining('the new keys of the cluster are not used')]);
  expect((await warnings()).join('')).not.toContain(before.slice(0, 20));
  writeFileSync(keysFile, before);
  await expect.poll(warnings).toEqual([]);
});

test('only the owner can read the file; unknown keys and the last one cannot be removed', async () => {
  const [, only = ''] = /added key (\w+)/.exec((await keyring('add', keysFile)).out) ?? [];
  if (process.platform !== 'win32') expect(statSync(keysFile).mode & 0o777).toBe(0o600);
  const unknown = await keyring('use', keysFile, '00000000', '--force');
  expect([unknown.code, unknown.err]).toEqual([2, expect.stringContaining(`It has ${only}.`)]);
  const last = await keyring('remove', keysFile, only, '--force');
  expect([last.code, last.err]).toEqual([2, expect.stringContaining('encrypts with')]);
  expect((await keyring('generate')).out).toMatch(/^[A-Za-z0-9+/]{43}=\n$/);
});
