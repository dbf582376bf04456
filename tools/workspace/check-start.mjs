/**
 * Runs `npm start` as a newcomer would type it, and the three lines of the README as printed. Ports and data
 * directory are separate, so that a node which already runs on this machine is not affected.
 */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { commandsIn, readmeOf } from '../e2e/examples/readme.ts';
import { freePorts } from '../e2e/harness/free-ports.ts';
import { Terminal } from '../e2e/harness/terminal.ts';
import { expect } from './check.mjs';
import { root } from './ensure-installed.mjs';

const [httpPort, grpcPort] = await freePorts(2);
const url = `http://127.0.0.1:${httpPort}`;
const data = mkdtempSync(join(tmpdir(), 'engram-start-'));

const isWindows = process.platform === 'win32';
const flags = ['--data-dir', data, '--http-port', `${httpPort}`, '--grpc-port', `${grpcPort}`];
// On Windows npm is a batch file, which only a shell can start.
const [command, ...args] = isWindows ? [`npm start -- "${flags.join('" "')}"`] : ['npm', 'start', '--', ...flags];
const node = new Terminal(command, args, { cwd: root, shell: isWindows });

try {
  await node.banner();
  const banner = node.stdout;
  for (const part of ['engram 0.', 'node-', url, `127.0.0.1:${grpcPort}`, data])
    expect(`the banner names ${part}`, banner.includes(part), banner);

  const hasCurl = spawnSync('curl', ['--version']).status === 0;
  if (hasCurl && !isWindows) checkReadme();
  else console.log('skipped: the lines of the README need a POSIX shell and curl');
  const shown = banner
    .split('\n')
    .filter((line) => /^ {2}(store|recall|status) {2,}/.test(line))
    .map((line) => line.trim().replace(/^\w+\s+/, ''));
  expect('the banner shows three lines', shown.length === 3, banner);
  for (const line of shown.filter((each) => hasCurl || !each.startsWith('curl '))) {
    const result = run(line);
    expect(`the banner’s line works: ${line}`, result.status === 0, result);
  }
} finally {
  // On Windows a signal would end only the shell around npm.
  if (isWindows) spawnSync('taskkill', ['/pid', `${node.process.pid}`, '/t', '/f']);
  else node.process.kill('SIGTERM');
  expect('stopping npm stops the node', await gone(), `${url} still answers`);
  // The node releases its port first, and then still writes to its data directory. It shares the pipes of npm.
  await Promise.race([node.ended, once(AbortSignal.timeout(15_000), 'abort')]);
  rmSync(data, { recursive: true, force: true, maxRetries: 10 });
}

function checkReadme() {
  const [store, recall, status] = commandsIn(readmeOf('.'))
    .find(([first]) => first.startsWith('curl '))
    .map((line) => line.replaceAll('127.0.0.1:7432', `127.0.0.1:${httpPort}`));
  const stored = run(store);
  expect('the README’s store line stores', stored.stdout.includes('"durability"'), stored);
  const recalled = run(recall);
  expect('the README’s recall line finds it', recalled.stdout.includes('grey cat called Ash'), recalled);
  const said = run(status);
  expect(
    'the README’s status line exits 0 and counts one memory',
    said.status === 0 && /alive: 0/.test(said.stdout),
    said,
  );
}

function run(line) {
  return spawnSync(line, { shell: true, cwd: root, encoding: 'utf8', env: { ...process.env, ENGRAM_URL: url } });
}

/** Whether the node has released its port. Polls for as long as a graceful stop may take. */
async function gone() {
  for (let tries = 0; tries < 150; tries += 1) {
    if (
      await fetch(`${url}/livez`).then(
        () => false,
        () => true,
      )
    )
      return true;
    await new Promise((settle) => setTimeout(settle, 100));
  }
  return false;
}
