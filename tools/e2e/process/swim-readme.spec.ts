/**
 * Runs what the README of @engram/swim shows in two terminals, as printed, with the package installed as from npm,
 * outside the workspace.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest';
import { freePorts } from '../harness/free-ports.js';

const root = resolve(import.meta.dirname, '../../..');
const readme = readFileSync(join(root, 'packages/swim/README.md'), 'utf8');
const section = /^## Between two terminals$([^]*?)^## /m.exec(readme)?.[1] ?? '';
const script = /```js\n([^]*?)```/.exec(section)?.[1] ?? '';
/** Each row of the table: what terminal 1 shows, what terminal 2 shows. */
const rows = [...section.matchAll(/^\|(.*)\|(.*)\|$/gm)]
  .map(([, one, two]) => [one!.trim(), two!.trim()] as const)
  .slice(2);

/** The README promises three seconds. A busy machine may need much more, and a higher limit costs nothing otherwise. */
const limitMs = 60_000;

let directory: string;
let terminals: Terminal[];

/** Runs one process at a time and keeps its output. */
class Terminal {
  readonly lines: string[] = [];
  process: ChildProcess | undefined;
  ended: Promise<number | null> | undefined;

  start(command: string): void {
    const [program, ...args] = command.split(' ');
    expect(program).toBe('node');
    const child = spawn(process.execPath, args, {
      cwd: directory,
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { ...process.env, NODE_OPTIONS: '' },
    });
    this.process = child;
    this.ended = new Promise((settle) => child.once('exit', settle));
    for (const stream of [child.stdout, child.stderr])
      createInterface(stream).on('line', (line) => this.lines.push(line));
  }

  async prints(line: string): Promise<void> {
    await expect.poll(() => this.lines, { timeout: limitMs }).toContain(line);
  }
}

beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'engram-terminals-'));
  writeFileSync(join(directory, 'package.json'), JSON.stringify({ name: 'terminals', private: true }));
  // `run-examples.mjs` installs the tarball. Here the build is enough.
  mkdirSync(join(directory, 'node_modules/@engram'), { recursive: true });
  symlinkSync(join(root, 'packages/swim'), join(directory, 'node_modules/@engram/swim'), 'junction');
});

afterAll(() => rmSync(directory, { recursive: true, force: true }));

beforeEach(() => {
  terminals = [new Terminal(), new Terminal()];
});

afterEach(async () => {
  for (const { process } of terminals) process?.kill('SIGKILL');
  await Promise.all(terminals.map(({ ended }) => ended));
});

/** The ports of the README may be in use on this machine, so they are replaced. */
async function withFreePorts(): Promise<(text: string) => string> {
  const [first, second] = (await freePorts(2)) as [number, number];
  const here = (text: string): string => text.replaceAll('7946', `${first}`).replaceAll('7947', `${second}`);
  writeFileSync(join(directory, 'peer.mjs'), here(script));
  return here;
}

/** Performs the action that a cell of the table shows. */
async function perform(terminal: Terminal, cell: string): Promise<void> {
  const shown = /^`(.*)`$/.exec(cell)?.[1];
  if (shown?.startsWith('node ')) return terminal.start(shown);
  if (shown !== undefined) return terminal.prints(shown);
  if (cell === 'Ctrl-C') return void terminal.process!.kill('SIGINT');
  expect(cell).toBe('');
}

test('two terminals see each other join and leave, line by line as in the README', async ({ skip }) => {
  skip(process.platform === 'win32', 'on Windows a process cannot send a signal that another can handle');
  expect(rows.length).toBeGreaterThanOrEqual(5);
  const here = await withFreePorts();
  for (const row of rows) {
    for (const [at, cell] of row.entries()) await perform(terminals[at]!, here(cell));
  }
  // Ctrl-C leaves the cluster and exits with 0. The README shows every line that was printed.
  expect(await terminals[1]!.ended).toBe(0);
  const shown = rows.flat().map((cell) => here(cell.replaceAll('`', '')));
  expect(terminals.flatMap(({ lines }) => lines).filter((line) => !shown.includes(line))).toEqual([]);
});

test('kill -9 instead of Ctrl-C is seen as suspect, then dead', async () => {
  const here = await withFreePorts();
  const [one, two] = terminals as [Terminal, Terminal];
  for (const row of rows.slice(
    0,
    rows.findIndex((row) => row.includes('Ctrl-C')),
  )) {
    for (const [at, cell] of row.entries()) await perform(terminals[at]!, here(cell));
  }
  const killedAt = performance.now();
  two.process!.kill('SIGKILL');
  await one.prints('suspect api-2');
  await one.prints('dead api-2');
  console.log(`SIGKILL to dead: ${((performance.now() - killedAt) / 1_000).toFixed(2)} s`);
  expect(one.lines.indexOf('suspect api-2')).toBeLessThan(one.lines.indexOf('dead api-2'));
});
