/** `engram purge` on real files: under writes, with nodes that are killed in the middle of it, and when a node stops by itself. */
import { execFile } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { ReplicatedSpace } from '../harness/replicated-space.js';
import { engramCommand, killNodeOfAgents, startServerProcess } from '../harness/server-process.js';

const secret = 'swordfish';

const filesWithSecret = (directory: string): string[] =>
  readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name))
    .filter((path) => {
      try {
        return readFileSync(path).includes(secret);
      } catch {
        // A temporary file was renamed, or Windows guards a lock.
        return false;
      }
    });

function engram(...argv: readonly string[]): Promise<{ code: unknown; out: string; err: string }> {
  return new Promise((resolve) => {
    execFile(process.execPath, [...engramCommand('build'), ...argv], (error, out, err) =>
      resolve({ code: error?.code ?? 0, out, err }),
    );
  });
}

test('a cluster is purged under writes, names a node that was killed in the middle, and loses nothing', async () => {
  const cluster = await ReplicatedSpace.start('notes');
  onTestFinished(() => cluster.close());
  await cluster.settle();
  await cluster.store(cluster.nodes, 'the first');
  const primary = await cluster.primary();
  const [victim] = cluster.others(primary) as [typeof primary];
  for (let at = 0; at < 20; at++) {
    await cluster.store([primary], `${at} ${'kept '.repeat(20_000)}`);
    const content = `${secret} `.repeat(1 + 200 * at);
    const draft = { memory_space: 'notes', id: `s${at}`, content, tags: [secret], metadata: { note: secret } };
    expect((await cluster.ask(primary, 'POST', '/api/v1/memory', draft)).status).toBe(201);
  }
  for (let at = 0; at < 20; at++)
    expect((await cluster.ask(primary, 'DELETE', `/api/v1/memory/s${at}?space=notes`)).status).toBe(204);
  for (const { dataDirectory } of cluster.nodes) expect(filesWithSecret(dataDirectory)).not.toEqual([]);

  let isOver = false;
  const writing = (async () => {
    for (let at = 0; !isOver && at < 900; at++) await cluster.store([primary], `meanwhile ${at}`).then(() => pause(20));
  })();
  const interrupted = engram('purge', '--url', primary.process.url);
  await expect
    .poll(() => existsSync(join(victim.dataDirectory, 'store', 'rewrite')), { interval: 1, timeout: 60_000 })
    .toBe(true);
  await victim.process.kill('SIGKILL');
  expect(await interrupted).toMatchObject({
    code: 3,
    out: expect.stringMatching(new RegExp(`${victim.name}\\W+missing`)),
    err: expect.stringContaining(`on the disk of ${victim.name}`),
  });

  await cluster.settle();
  expect(await engram('purge', '--url', victim.process.url)).toMatchObject({
    code: 0,
    out: expect.stringContaining('all 3 nodes'),
  });
  isOver = true;
  await writing;
  expect(cluster.nodes.flatMap(({ dataDirectory }) => filesWithSecret(dataDirectory))).toEqual([]);
  for (const { process } of cluster.nodes) await process.kill('SIGKILL');
  await cluster.settle();
  await cluster.waitForReplicas(cluster.nodes);
});

test('a node that stops when nobody calls purges first what it had forgotten before it was killed', async () => {
  const dataDirectory = mkdtempSync(join(tmpdir(), 'engram-purge-'));
  onTestFinished(() => rmSync(dataDirectory, { recursive: true, force: true }));
  const first = await startServerProcess({ dataDirectory, from: 'build' });
  onTestFinished(async () => void (await first.kill('SIGKILL')));
  const post = (path: string, body: object) =>
    fetch(`${first.url}/api/v1/${path}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    });
  for (const wrong of [{ id: 'mine' }, { wait_ms: -1 }, { wait_ms: 1e9 }, { wait: 1 }])
    expect((await post('cluster/purge', wrong)).status).toBe(400);
  expect((await post('memory', { id: 'gone', content: secret })).status).toBe(201);
  expect((await fetch(`${first.url}/api/v1/memory/gone`, { method: 'DELETE' })).status).toBe(204);
  await first.kill('SIGKILL');
  expect(filesWithSecret(dataDirectory)).not.toEqual([]);

  const second = await startServerProcess({ dataDirectory, from: 'build', arguments: ['--stop-when-idle', '1s'] });
  onTestFinished(async () => void (await second.kill('SIGKILL')));
  await expect.poll(second.hasEnded, { timeout: 60_000 }).toBe(true);
  expect(filesWithSecret(dataDirectory)).toEqual([]);
});

test('a purge that could mean the node of the agents or the one that runs here names both, and reports no success', async () => {
  const home = mkdtempSync(join(tmpdir(), 'engram-purge-'));
  onTestFinished(() => rmSync(home, { recursive: true, force: true, maxRetries: 10 }));
  // The code cache would lie in the data directory, and has the words of the program, the secret among them.
  const homes = { HOME: home, LOCALAPPDATA: home, XDG_DATA_HOME: home };
  const env = { PATH: process.env['PATH'], NODE_DISABLE_COMPILE_CACHE: '1', ...homes };
  const run = (...argv: readonly string[]) =>
    promisify(execFile)(process.execPath, [...engramCommand('build'), ...argv], { cwd: home, env });
  const ofAgents = join(home, process.platform === 'darwin' ? 'Library/Application Support/engram' : 'engram');
  // With keys, a node is found through ./data instead of at the default port.
  const environment = { ENGRAM_SERVER_AUTH_MODE: 'optional' };
  const here = await startServerProcess({ dataDirectory: join(home, 'data'), from: 'build', environment });
  onTestFinished(async () => void (await here.kill('SIGKILL')));
  for (const directory of [ofAgents, join(home, 'data')]) {
    await run('store', secret, '--id', 'gone', '--data-dir', directory);
    if (directory === ofAgents) onTestFinished(() => killNodeOfAgents(ofAgents));
    await run('forget', 'gone', '--data-dir', directory);
    expect(filesWithSecret(directory)).not.toEqual([]);
  }

  const namingBoth = expect.stringMatching(/your agents.*the node of .*data/);
  await expect(run('purge')).rejects.toMatchObject({ code: 2, stdout: '', stderr: namingBoth });
  for (const directory of [ofAgents, './data']) await run('purge', '--data-dir', directory);
  expect([ofAgents, join(home, 'data')].flatMap(filesWithSecret)).toEqual([]);
});
