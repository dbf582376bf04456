/**
 * `npm run platforms`: installs the last commit from git into a scratch directory, and runs the smoke test with it.
 *
 * - `--tarballs` installs what `npm run tarballs` has packed instead.
 * - `--node PATH` runs it with another Node, such as one for musl.
 * - `--wine PATH` runs it with the `node.exe` of Windows under Wine. It installs the tarballs, for Windows.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { quoteCommand } from '@engram/kernel/internal/node';
import { bundle, preloading } from './bundle.js';

const root = resolve(import.meta.dirname, '../../..');
const { values } = parseArgs({
  options: { tarballs: { type: 'boolean' }, node: { type: 'string' }, wine: { type: 'string' } },
});
const scratch = mkdtempSync(join(tmpdir(), 'engram-platforms-'));
const [project, files] = [join(scratch, 'project'), join(scratch, 'files')];

try {
  for (const directory of [join(project, 'lib'), files]) mkdirSync(directory, { recursive: true });
  const script = values.tarballs === true || values.wine !== undefined ? await fromTarballs() : await fromGit();
  const smoke = [await bundle('run-smoke', scratch), script, files];
  if (values.wine === undefined) await run([resolve(values.node ?? process.execPath), ...smoke]);
  else await underWine(resolve(values.wine), smoke);
} catch (error) {
  console.error((error as Error).message);
  process.exitCode = 1;
} finally {
  rmSync(scratch, { recursive: true, force: true, maxRetries: 10 });
}

/** @returns the script of the `engram` command */
async function fromGit(): Promise<string> {
  await npm('install', '--global', '--allow-git=all', '--prefix', project, `git+${pathToFileURL(root).href}`);
  const modules = join(project, process.platform === 'win32' ? '' : 'lib', 'node_modules');
  return join(modules, 'engram-workspace/tools/workspace/engram.mjs');
}

async function fromTarballs(): Promise<string> {
  const { installArguments, readTarballs } = (await import(
    new URL('../../workspace/tarballs.mjs', import.meta.url).href
  )) as {
    installArguments(manager: 'npm', names: readonly string[]): string[];
    readTarballs(): unknown;
  };
  // Refuses tarballs that are missing or stale.
  readTarballs();
  writeFileSync(join(project, 'package.json'), '{"private":true}');
  const system = values.wine === undefined ? [] : ['--os=win32', '--cpu=x64'];
  await npm(...installArguments('npm', ['server']), '--prefix', project, '--ignore-scripts', ...system);
  return join(project, 'node_modules/@engram/server/bin/engram.js');
}

function npm(...args: string[]): Promise<void> {
  const words = ['npm', ...args, '--prefer-offline', '--no-audit', '--no-fund'];
  // On Windows npm is a batch file, which only a shell can start.
  return process.platform === 'win32' ? run([quoteCommand(words, 'cmd')], { shell: true }) : run(words);
}

async function underWine(node: string, paths: readonly string[]): Promise<void> {
  const onDrive = (path: string): string => `Z:${path.replaceAll('/', '\\')}`;
  const env = {
    PATH: process.env['PATH'],
    HOME: scratch,
    LANG: 'C.UTF-8',
    WINEPREFIX: join(scratch, 'wine'),
    WINEDEBUG: '-all',
  };
  const NODE_OPTIONS = preloading(onDrive(await bundle('wine-preload', scratch)));
  try {
    await run(['wine', 'winecfg', '-v', 'win10'], { env });
    // Node for Windows cannot use a pipe or a terminal of Linux, but it can use a file.
    const script = 'log=$1; shift; wine "$@" </dev/null >"$log" 2>&1; status=$?; cat "$log"; exit $status';
    await run(['sh', '-c', script, 'sh', join(scratch, 'log'), node, ...paths.map(onDrive)], {
      env: { ...env, NODE_OPTIONS },
    });
  } finally {
    // Ends the processes of this prefix only. It fails if none is left.
    await run(['wineserver', '--kill'], { env }).catch(() => undefined);
  }
}

async function run([command, ...args]: readonly string[], options: object = {}): Promise<void> {
  const [status] = (await once(spawn(command!, args, { cwd: project, stdio: 'inherit', ...options }), 'exit')) as [
    unknown,
  ];
  if (status !== 0) throw new Error(`${command} ended with ${String(status)}.`);
}
