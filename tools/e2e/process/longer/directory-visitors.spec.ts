/** Real processes that share a directory of `openCluster`, and differ in their user, memory, settings or luck. */
import { execFile, execFileSync } from 'node:child_process';
import { chmodSync, chownSync, existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { freePorts } from '../../harness/free-ports.js';
import { startService } from '../../harness/service-process.js';
import { imitating } from '../../platforms/imitations/environment.js';
import { buildRelease } from '../../releases/build-release.js';
import { lastRelease } from '../../releases/releases.js';

let [scratch, directory] = ['', ''];
const started = [];
beforeEach(() => {
  scratch = mkdtempSync(join(tmpdir(), 'engram-visitors-'));
  chmodSync(scratch, 0o755);
  directory = join(scratch, 'data');
});
afterEach(async () => {
  await Promise.all(started.splice(0).map((each) => each.kill()));
  rmSync(scratch, { recursive: true });
});

function service(options = {}, surroundings = {}) {
  started.push(startService({ directory, partitions: 4, ...options }, surroundings));
  return started.at(-1);
}
const main = resolve(import.meta.dirname, '../../../../packages/cluster/dist/open/command/main.js');
const command = (...args) =>
  promisify(execFile)(process.execPath, [main, ...args, '--directory', directory, '--partitions', '4']);
const next = (cluster) => cluster.store().increment('invoice', 1, { timeoutMs: 120_000 });
const problem = (cluster) =>
  cluster
    .store()
    .get('invoice', { timeoutMs: 500 })
    .catch(({ message }) => message);
const ready = (cluster) => cluster.ready();
const holds = (cluster) => cluster.metrics().holdsNode;
const isRoot = process.getuid?.() === 0;

test.for(['this system', 'macos'])(
  'on %s, a removed directory ends its locks, and its successor is unharmed',
  async (system, { skip }) => {
    skip(process.platform === 'win32', 'Windows moves no directory with an open file');
    skip(system === 'macos' && process.platform !== 'linux', 'the imitations need Linux');
    const environment = system === 'macos' ? await imitating(system, scratch) : {};
    const [holder, other, later, last] = [1, 2, 3, 4].map(() => service({}, { environment }));
    await holder.run(next);
    await other.run(
      (cluster) =>
        new Promise((began, failed) => {
          const work = ({ signal }) => (began(), events.once(signal, 'abort'));
          globalThis.turn = cluster.lock('mail', work, { leaseMs: 600_000 }).catch(failed);
        }),
    );

    renameSync(directory, `${directory}.old`);
    await expect(holder.run(next)).rejects.toThrow('was removed or replaced');
    await other.run(() => globalThis.turn);
    await expect(other.run(next)).rejects.toThrow('was removed or replaced');
    expect(existsSync(directory)).toBe(false);

    expect(await later.run(next)).toBe(1);
    await expect.poll(() => other.run(problem)).toBe(1);
    await holder.run((cluster) => cluster.close());
    await later.kill();
    expect(await last.run(next)).toBe(2);
  },
);

test("root's commands and jobs work, and leave every file to the service", async ({ skip }) => {
  skip(!isRoot, 'changing the user needs root');
  const user = { uid: 1234, gid: 1234 };
  mkdirSync(directory, 0o755);
  chownSync(directory, user.uid, user.gid);
  const [job, web] = [service(), service({}, { user })];
  expect([await job.run(next), await web.run(next)]).toEqual([1, 2]);
  await job.kill();
  expect(await web.run(next)).toBe(3);
  await web.kill();

  await command('status');
  await command('dump', join(scratch, 'dump'));
  expect(readFileSync(join(scratch, 'dump'), 'utf8')).toContain('invoice');
  expect(String(execFileSync('find', [directory, '-user', 'root']))).toBe('');
  expect(await service({}, { user }).run(next)).toBe(4);
});

test('users of one group take turns on a volume with fsGroup, and a stranger is refused', async ({ skip }) => {
  skip(!isRoot, 'changing the user needs root');
  const as = (uid, gid = 2000) => service({}, { user: { uid, gid } });
  // What the kubelet does to a volume before a pod starts.
  const mount = () =>
    execFileSync('sh', ['-c', 'chgrp -R 2000 . && chmod -R g+rwX . && find . -type d -exec chmod g+s {} +'], {
      cwd: directory,
    });
  mkdirSync(directory);
  for (const [at, uid] of [1001, 1002, 0, 1003, 1001].entries()) {
    if (at < 2) mount();
    const pod = as(uid);
    expect(await pod.run(next)).toBe(at + 1);
    await pod.run((cluster) => cluster.close());
  }
  await expect(as(1004, 3000).run(next)).rejects.toMatchObject({ code: 'invalid_config' });
});

test('a worker with a small heap keeps the bound of the store', async () => {
  const [web, worker] = [service(), service({}, { environment: { NODE_OPTIONS: '--max-old-space-size=128' } })];
  await web.run(next);
  await web.kill();
  await worker.run(next);
  const stored = await service().run(async (cluster) => {
    let count = 0;
    while (count < 80) count += await cluster.store().set(`s${count}`, 'x'.repeat(500_000), { timeoutMs: 120_000 });
    return count;
  });
  expect([stored, await worker.run(holds)]).toEqual([80, true]);
  expect(worker.output()).toContain('may outgrow its memory');
});

test('a node that runs out of descriptors leaves its directory to another process, and starts again later', async ({
  skip,
}) => {
  skip(process.platform !== 'linux', 'prlimit needs Linux');
  const [holder, other] = [service(), service()];
  await holder.run(next);
  await other.run(next);
  const limit = (files) => execFileSync('prlimit', [`--pid=${holder.pid}`, `--nofile=${files}:`]);
  limit(3);
  await other.run(async (cluster) => {
    while (!cluster.metrics().holdsNode)
      await cluster.store().set('large', 'x'.repeat(500_000), { timeoutMs: 120_000 });
  });
  expect(await other.run(next)).toBe(3);
  await other.kill();

  const waiting = holder.run(next);
  await expect.poll(() => holder.run(problem)).toContain('EMFILE');
  limit(1024);
  expect(await waiting).toBe(4);
});

test('calls that wait for a suspended holder name its process', async ({ skip }) => {
  skip(process.platform === 'win32', 'Windows has no SIGSTOP');
  const [holder, other, fresh] = [service(), service(), service()];
  await holder.run(next);
  await other.run(next);
  process.kill(holder.pid, 'SIGSTOP');
  for (const each of [fresh, other]) await expect.poll(() => each.run(problem)).toContain(`pid ${holder.pid},`);
  process.kill(holder.pid, 'SIGCONT');
  expect([await other.run(next), await fresh.run(next)]).toEqual([3, 4]);
});

test("a job without peers waits for a member's node, in a directory that goes from 0.9.0 to this release and back", async () => {
  const peers = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const [key, released] = [Buffer.alloc(32, 7).toString('base64'), { checkout: buildRelease(lastRelease) }];
  const member = (surroundings) => service({ peers, key, listen: peers[0] }, surroundings);
  let node = member(released);
  const second = service({ peers, key, listen: peers[1], directory: `${directory}-2` }, released);
  await Promise.all([node.run(ready), second.run(ready)]);
  const job = service();
  let count = await job.run(next);
  for (const surroundings of [{}, released]) {
    await node.kill();
    await expect.poll(() => job.run(problem)).toContain('this process has no peers');
    await expect(command('status')).rejects.toThrow('this process has no peers');
    const waiting = job.run(next);
    await (node = member(surroundings)).run(ready);
    expect([await waiting, await job.run(holds)]).toEqual([++count, false]);
  }
});
