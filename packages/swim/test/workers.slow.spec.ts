/** One unchanged program under `node:cluster` and under PM2, which the test installs. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { build } from 'esbuild';
import { expect, onTestFinished, test } from 'vitest';
import { installTool } from '../../../tools/workspace/install-tool.mjs';
import { createSwim } from '../src/index.js';
import { freeRange } from './free-range.js';

const run = promisify(execFile);
const options = { skip: process.platform === 'win32', meta: { skipReason: 'needs POSIX signals' }, timeout: 600_000 };

/** Each worker keeps writing which processes answer its query. */
const program = `
const cluster = require('node:cluster');
const { writeFileSync } = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');

async function work() {
  const { createSwim } = require('./swim.cjs');
  const node = await createSwim({ cluster: 'shop', listen: process.env.PORTS, peers: [process.env.PORTS] });
  node.handle(() => String(process.pid));
  await node.join();
  process.send('ready');
  let isStopping = false;
  process.on('SIGINT', () => (isStopping = true));
  while (!isStopping) {
    const { answers } = await node.query('', { timeoutMs: 2_000 });
    writeFileSync('views/' + process.pid, [...answers.values()].map(String).sort().join());
    await sleep(200);
  }
  await node.leave();
  process.exit();
}

if (cluster.isPrimary) {
  for (let count = 0; count < 3; count++) cluster.fork();
  cluster.on('exit', (_worker, _code, signal) => signal === 'SIGKILL' && cluster.fork());
} else {
  work().catch((error) => {
    writeFileSync('errors/' + process.pid, error.stack);
    process.exit(1);
  });
}
`;

/** The workers have names of their own and suspect for long, so a killed one stays a member during the whole reload. */
const protocol = { suspicionMult: 1_000 };
const leavingProgram = `
const { writeFileSync } = require('node:fs');

async function work() {
  const { createSwim } = require('./swim.cjs');
  const { PORTS } = process.env;
  const name = String(process.pid);
  const node = await createSwim({ cluster: 'shop', name, listen: PORTS, peers: [PORTS], protocol: ${JSON.stringify(protocol)} });
  await node.join();
  process.on('SIGINT', async () => {
    await node.broadcast('last', name);
    await node.leave();
    writeFileSync('left/' + name, '');
    process.exit();
  });
  process.send('ready');
}
work();
`;

async function project() {
  const home = mkdtempSync(join(tmpdir(), 'swim-workers-'));
  onTestFinished(() => rmSync(home, { recursive: true, force: true, maxRetries: 5 }));
  for (const directory of ['views', 'errors', 'left', '.pm2']) mkdirSync(join(home, directory));
  writeFileSync(join(home, 'app.cjs'), program);
  // A worker that compiled the sources at its start would take the CPU from those that must leave in time.
  await build({
    entryPoints: [join(import.meta.dirname, '../src/index.ts')],
    outfile: join(home, 'swim.cjs'),
    bundle: true,
    platform: 'node',
    conditions: ['@engram/source'],
    logLevel: 'error',
  });
  // Without this file, PM2's first command asks its makers for the latest version.
  writeFileSync(join(home, '.pm2/touch'), '');
  const env = {
    HOME: home,
    PATH: `${dirname(process.execPath)}:/usr/bin:/bin`,
    PORTS: (await freeRange(10)).range,
    PM2_DISABLE_VERSION_CHECK: 'true',
  };
  const filesIn = (directory: string) =>
    readdirSync(join(home, directory)).map((pid) => ({ pid, text: readFileSync(join(home, directory, pid), 'utf8') }));

  function start(command: string, args: string[]): void {
    const child = spawn(command, args, { cwd: home, env, detached: true, stdio: 'ignore' });
    const ended = once(child, 'close');
    onTestFinished(async () => {
      if (child.exitCode === null) process.kill(-child.pid!, 'SIGINT');
      await ended;
    });
  }

  /** Waits until three workers, none of them an ended one, each get answers from exactly these three. */
  async function threeMembers(ended: string[] = []): Promise<string[]> {
    let pids: string[] = [];
    const isAgreed = (): boolean => {
      const views = filesIn('views').filter(({ pid }) => !ended.includes(pid));
      pids = views.map(({ pid }) => pid).sort();
      return pids.length === 3 && views.every(({ text }) => text === pids.join());
    };
    await expect.poll(() => isAgreed() || filesIn('errors').length > 0, { timeout: 180_000, interval: 200 }).toBe(true);
    expect(filesIn('errors')).toEqual([]);
    return pids;
  }
  return { home, env, start, threeMembers };
}

test('the workers of node:cluster form one cluster, which the successor of a killed one joins', options, async () => {
  const { start, threeMembers } = await project();
  start(process.execPath, ['app.cjs']);
  const [killed] = await threeMembers();
  process.kill(Number(killed), 'SIGKILL');
  await threeMembers([killed!]);
});

test('the workers of PM2 form one cluster, before and after a reload', options, async () => {
  const pm2 = join(await installTool('pm2', '7.1.5'), 'node_modules/.bin/pm2');
  const { home, env, start, threeMembers } = await project();
  start(pm2, ['start', 'app.cjs', '-i', '3', '--no-daemon', '--wait-ready', '--listen-timeout', '120000']);
  const first = await threeMembers();
  await run(pm2, ['reload', 'app'], { cwd: home, env });
  await threeMembers(first);
});

test('after a worker has crashed, the others leave before PM2 kills them, and lose no broadcast', options, async () => {
  const pm2 = join(await installTool('pm2', '7.1.5'), 'node_modules/.bin/pm2');
  const { home, env, start } = await project();
  await using observer = await createSwim({ cluster: 'shop', name: 'observer', listen: env.PORTS, protocol });
  const heard: string[] = [];
  observer.on('broadcast', ({ from }) => heard.push(from));
  await observer.join();
  const workers = () => observer.members.in('alive').flatMap(({ name }) => (name === 'observer' ? [] : [name]));
  writeFileSync(join(home, 'app.cjs'), leavingProgram);
  start(pm2, ['start', 'app.cjs', '-i', '3', '--no-daemon', '--wait-ready', '--listen-timeout', '120000']);
  await expect.poll(() => workers().length, { timeout: 180_000 }).toBe(3);
  const [killed, ...others] = workers().sort();
  // The observer passes a member on to the others once it has answered a probe.
  await expect.poll(() => observer.rttMs(killed!), { timeout: 180_000 }).toBeDefined();

  process.kill(Number(killed), 'SIGKILL');
  await expect.poll(() => workers().filter((name) => name !== killed).length, { timeout: 180_000 }).toBe(3);
  await run(pm2, ['reload', 'app'], { cwd: home, env });
  expect(readdirSync(join(home, 'left'))).toEqual(expect.arrayContaining(others));
  expect(heard).toEqual(expect.arrayContaining(others));
  // It was a member during the whole reload. Its turn to be probed can be two rounds away.
  await expect.poll(() => observer.members.get(killed!)?.state, { timeout: 60_000 }).toBe('suspect');
});
