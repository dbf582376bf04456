/**
 * The first two commands of the README, side by side: runs `npm start` with its default port and directory, stores a memory, and
 * runs `npm test`. The server must then have that memory alone and unchanged. Arguments go to `npm test`.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { Terminal } from '../e2e/harness/terminal.ts';
import { expect } from './check.mjs';
import { root } from './ensure-installed.mjs';

const data = join(root, 'data');
const stopLimitMs = 60_000;

// A signal then reaches the listener of `exit`, which ends the server.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => process.exit(1));

if (existsSync(data) || !(await isFree(7432)) || !(await isFree(50051))) {
  console.log('skipped: no server is started beside the tests, because ./data exists or a default port is in use');
  await runTests();
} else {
  await runTestsBesideServer();
}

async function runTestsBesideServer() {
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('ENGRAM_')));
  // npm, its shell and the node get a process group, which a signal reaches as Ctrl-C does.
  const server = new Terminal('npm', ['start'], { cwd: root, env, detached: true });
  const kill = () => signalGroup(server, 'SIGKILL');
  process.once('exit', kill);
  try {
    const url = await server.banner();
    await call(url, '/memory', { content: 'Caroline adopted a grey cat called Ash', tags: ['pets'] });
    const before = await contentsOf(url);
    await runTests();
    const after = await contentsOf(url).catch((error) => `${error.message}\n${server.output}`);
    expect('the server has its one memory, alone and unchanged', isDeepStrictEqual(after, before), { before, after });
  } finally {
    signalGroup(server, 'SIGINT');
    const deadline = setTimeout(kill, stopLimitMs);
    // The pipes close when the last process of the group has ended.
    await server.ended;
    clearTimeout(deadline);
    process.off('exit', kill);
    rmSync(data, { recursive: true, force: true });
  }
}

async function runTests() {
  const tests = spawn('npm', ['test', '--', ...process.argv.slice(2)], { cwd: root, stdio: 'inherit' });
  const [code] = await once(tests, 'exit');
  if (code !== 0) process.exitCode = 1;
}

/** The policy and the memories of every space. */
async function contentsOf(url) {
  const { spaces } = await call(url, '/spaces');
  const contents = {};
  for (const { space, policy } of spaces) {
    contents[space] = { policy, memories: await call(url, `/memory?space=${space}`) };
  }
  return contents;
}

async function call(url, path, body) {
  const post = body && { method: 'POST', body: JSON.stringify(body) };
  const headers = { 'content-type': 'application/json', connection: 'close' };
  const response = await fetch(`${url}/api/v1${path}`, { headers, ...post });
  if (!response.ok) throw new Error(`${path}: ${response.status} ${await response.text()}`);
  return response.json();
}

async function isFree(port) {
  const listener = createServer().listen(port, '127.0.0.1');
  try {
    await once(listener, 'listening');
  } catch {
    return false;
  }
  await once(listener.close(), 'close');
  return true;
}

function signalGroup(terminal, signal) {
  try {
    process.kill(-terminal.process.pid, signal);
  } catch (error) {
    if (error.code !== 'ESRCH') throw error;
  }
}
