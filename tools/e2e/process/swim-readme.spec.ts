/** Runs what the README of @engram/swim shows in two terminals, as printed, on the build and outside the workspace. */
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { examplesIn, readmeOf } from '../examples/readme.js';
import { runExample } from '../examples/run-example.js';
import { freePorts } from '../harness/free-ports.js';
import { Terminal } from '../harness/terminal.js';
import { root } from '../releases/releases.js';

const noSignals = 'on Windows a process cannot send a signal that another can handle';
let directory: string;
let terminals: Terminal[];
/** Each row of the table: what terminal 1 shows, what terminal 2 shows. */
let rows: string[][];

beforeEach(async () => {
  // The ports of the README may be in use on this machine.
  const [first, second] = await freePorts(2);
  const section = readmeOf('packages/swim', 'Between two terminals').replace(/\b794[67]\b/g, (port) =>
    String(port === '7946' ? first : second),
  );
  rows = [...section.matchAll(/^\|(.*)\|(.*)\|$/gm)].map(([, ...cells]) => cells.map((cell) => cell.trim())).slice(2);
  terminals = [];
  directory = mkdtempSync(join(tmpdir(), 'engram-terminals-'));
  writeFileSync(join(directory, 'peer.mjs'), examplesIn(section)[0]!.code);
  mkdirSync(join(directory, 'node_modules/@engram'), { recursive: true });
  symlinkSync(join(root, 'packages/swim'), join(directory, 'node_modules/@engram/swim'), 'junction');
});

afterEach(async () => {
  await Promise.all(terminals.map((terminal) => terminal.kill()));
  rmSync(directory, { recursive: true, force: true });
});

/** Types or waits for what each cell shows. */
async function perform(some: readonly string[][]): Promise<void> {
  for (const [at, cell] of some.flatMap((row) => [...row.entries()])) {
    const shown = /^`(.*)`$/.exec(cell)?.[1];
    if (shown?.startsWith('node '))
      terminals[at] = new Terminal(process.execPath, shown.split(' ').slice(1), { cwd: directory });
    else if (shown !== undefined) await expect.poll(() => terminals[at]!.lines).toContain(shown);
    else if (cell === 'Ctrl-C') expect(await terminals[at]!.kill('SIGINT')).toBe(0);
    else expect(cell).toBe('');
  }
}

const beforeCtrlC = (): string[][] => rows.slice(0, rows.map(([, cell]) => cell).indexOf('Ctrl-C'));

test('the package loads no native addon, as its first lines state', async () => {
  const code = `await import('@engram/swim');
    console.log(process.report.getReport().sharedObjects.filter((file) => file.endsWith('.node')));`;
  expect(await runExample(code, root)).toBe('[]\n');
});

test('the examples compile under strict TypeScript', async () => {
  const files = examplesIn(readmeOf('packages/swim')).map(({ code }, at) => {
    writeFileSync(join(directory, `${at}.mts`), code);
    return `${at}.mts`;
  });
  const flags = '--noEmit --strict --noUncheckedIndexedAccess --skipLibCheck --module nodenext --types node'.split(' ');
  const args = [join(root, 'node_modules/typescript-native/bin/tsc'), '--typeRoots', join(root, 'node_modules/@types')];
  const tsc = new Terminal(process.execPath, [...args, ...flags, ...files], { cwd: directory });
  expect([await tsc.ended, tsc.output]).toEqual([0, '']);
});

test('two terminals see each other join and leave, line by line as in the README', async ({ skip }) => {
  skip(process.platform === 'win32', noSignals);
  expect(rows.length).toBeGreaterThanOrEqual(5);
  await perform(rows);
  expect(await terminals[1]!.ended).toBe(0);
  const shown = rows.flat().map((cell) => cell.replaceAll('`', ''));
  expect(terminals.flatMap(({ lines }) => lines).filter((line) => !shown.includes(line))).toEqual([]);
});

test('kill -9 instead of Ctrl-C is seen as suspect, then dead', async () => {
  await perform(beforeCtrlC());
  await terminals[1]!.kill();
  await terminals[0]!.prints('suspect api-2\ndead api-2\n');
});

test('nodes in two terminals see each other join, leave and die', async ({ skip }) => {
  skip(process.platform === 'win32', noSignals);
  await perform(rows);
  expect(terminals[1]!.output).toMatch(/^api-2 listens on \S+\njoined api-1\n/);
  await perform(beforeCtrlC().map(([, second]) => ['', second!]));
  // The new node knows the other one first. The other one must know it too before it can notice its failure.
  await terminals[0]!.prints('left api-2\njoined api-2\n');
  await terminals[1]!.kill();
  await terminals[0]!.prints('suspect api-2\ndead api-2\n');
});
