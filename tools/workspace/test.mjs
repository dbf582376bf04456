/**
 * `npm test`: all checks that a change must pass, in one command. Every step runs, even after a failure. The summary
 * and the reasons of failures come last, because some tools only show the end of a long output. `npm test -- lint
 * unit` runs only the named steps.
 */
import { spawn } from 'node:child_process';
import { ensureInstalled, root } from './ensure-installed.mjs';
import { LastLines, whatFailed } from './what-failed.mjs';

ensureInstalled();

const nx = ['npx', 'nx', 'run-many', '--parallel=2', '--output-style=static'];
const source = ['node', '--conditions=@engram/source', '--import', 'tsx'];

/** @type {readonly [name: string, what: string, command: readonly string[]][]} */
const steps = [
  ['sync', 'TypeScript project references are fresh', ['npx', 'nx', 'sync:check']],
  ['format', 'layout; `npm run format` mends it', ['npx', 'biome', 'format']],
  ['lint', 'lint: style, layers, purity of cores', [...nx, '-t', 'lint']],
  // TypeScript 7 needs an eighth of the processor time. Lint, the build and the API reference need the programming
  // interface of version 6.
  ['types', 'types, cores without Node’s', ['npm', 'run', '--silent', 'typecheck']],
  [
    'api',
    'the API reference: every public export says what it is, every link leads somewhere',
    [
      'node',
      'tools/docs/api-reference.mjs',
      '--check',
      ...[
        'client',
        'cluster',
        'conflict',
        'discovery',
        'embedder',
        'engine',
        'gossip',
        'kernel',
        'memory',
        'placement',
        'query',
        'replication',
        'rpc',
        'swim',
      ].flatMap((name) => ['--package', name]),
    ],
  ],
  ['unit', 'unit tests, laws, drivers on real files and sockets', ['npx', 'vitest', 'run']],
  ['build', 'build of every package', [...nx, '-t', 'build']],
  ['tarballs', 'every package is packed', ['node', 'tools/workspace/tarballs.mjs', '--quiet']],
  ['packages', 'packages: what is packed, its exports and types', ['node', 'tools/workspace/check-packages.mjs']],
  [
    'installed',
    'installed from the tarballs, without our lock file: imported, started on Node 20, 22 and 24',
    ['node', 'tools/workspace/check-installed.mjs'],
  ],
  ['examples', 'every README example runs', ['node', 'tools/workspace/run-examples.mjs', '--installed']],
  [
    'process',
    'the built server as an operator meets it: signals, full disk, damage',
    ['npx', 'vitest', 'run', '--root', 'tools/process'],
  ],
  [
    'cookbook',
    'three processes answer what an operator of a new cluster tries first',
    [...source, 'tools/cookbook/main.ts', '--busy'],
  ],
  ['start', 'npm start and the README’s three lines', ['node', 'tools/workspace/check-start.mjs']],
  ['fuzz', 'a million malformed datagrams change nothing', ['npm', 'run', '--silent', 'fuzz', '-w', '@engram/swim']],
  [
    'kill',
    'kill -9 at random moments loses nothing (npm run durability -- --kills 100 takes longer)',
    [...source, 'tools/durability/main.ts', '--kills', '12'],
  ],
];

const wanted = process.argv.slice(2);
const unknown = wanted.filter((name) => !steps.some(([step]) => step === name));
if (unknown.length > 0) {
  console.error(`No such step: ${unknown.join(', ')}. Steps: ${steps.map(([name]) => name).join(' ')}.`);
  process.exit(2);
}

const results = [];
/** Steps that use one processor each. Neighbours run at the same time. */
const small = ['sync', 'format', 'types', 'api', 'packages', 'installed', 'examples', 'start', 'fuzz', 'kill'];
const chosen = steps.filter(([name]) => wanted.length === 0 || wanted.includes(name));
while (chosen.length > 0) {
  const count = chosen.findIndex(([name]) => !small.includes(name));
  const together = chosen.splice(0, count === 0 ? 1 : count < 0 ? chosen.length : count);
  await Promise.all([runAll(together), runAll(together)]);
}
results.sort((a, b) => positionOf(a) - positionOf(b));

console.log('\n── summary');
for (const { name, ok, seconds } of results)
  console.log(`${ok ? 'ok  ' : 'FAIL'}  ${name.padEnd(10)} ${seconds.toFixed(1)} s`);
const failed = results.filter(({ ok }) => !ok);
for (const { name, ended, lines } of failed)
  console.log([`\n── what failed in ${name}, which ended with ${ended}`, ...whatFailed(lines.lines()), ''].join('\n'));
if (failed.length > 0) console.log(`Run one alone with: npm test -- ${failed.map(({ name }) => name).join(' ')}`);
console.log(`${results.length - failed.length} passed, ${failed.length} failed`);
process.exitCode = failed.length > 0 ? 1 : 0;

function positionOf({ name }) {
  return steps.findIndex(([step]) => step === name);
}

/** Runs steps until none is left. */
async function runAll(left) {
  for (let step = left.shift(); step !== undefined; step = left.shift()) {
    const [name, what, [command, ...args]] = step;
    console.log(`\n── ${name}: ${what}`);
    const began = Date.now();
    const { ended, lines } = await run(command, args);
    results.push({ name, ok: ended === 0, ended, lines, seconds: (Date.now() - began) / 1000 });
  }
}

/** Runs a command, prints its output immediately, and keeps the last lines. */
function run(command, args) {
  const lines = new LastLines();
  const child = spawn(command, args, {
    cwd: root,
    stdio: ['inherit', 'pipe', 'pipe'],
    shell: process.platform === 'win32',
    env: {
      ...process.env,
      ...(process.stdout.isTTY && { FORCE_COLOR: '1' }),
      CI: '1',
      NX_DAEMON: 'false',
      NX_TUI: 'false',
    },
  });
  for (const [from, to] of [
    [child.stdout, process.stdout],
    [child.stderr, process.stderr],
  ]) {
    from.setEncoding('utf8').on('data', (text) => lines.add(text));
    from.pipe(to, { end: false });
  }
  return new Promise((settle) => {
    child.once(
      'error',
      (error) => (lines.add(`${command} cannot be run: ${error.message}\n`), settle({ ended: 'nothing begun', lines })),
    );
    child.once('close', (status, signal) => settle({ ended: status ?? signal, lines }));
  });
}
