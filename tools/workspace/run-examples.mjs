/**
 * Runs the first example of every package README. An example that fails, hangs or prints nothing fails the check.
 *
 * By default, examples run from source, exactly as printed, without a build. With `--installed` they run as for a
 * reader: in an empty project, after the line that the README's `npm run tarballs` prints for pnpm, which only allows
 * imports of packages that the project lists. That needs the tarballs.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { expect, forbidRegistry, forEachOf, run } from './check.mjs';
import { root } from './ensure-installed.mjs';
import { installTool } from './node-versions.mjs';
import { published } from './pack.mjs';
import { installArguments, readTarballs } from './tarballs.mjs';

const LIMIT_MS = 60_000;
const PNPM = '12.30.1';
const installed = process.argv.includes('--installed');
/** The default addresses of a server, for gRPC and HTTP. */
const usualAddresses = ['127.0.0.1:50051', '127.0.0.1:7432'];

const examples = published
  .filter(({ application }) => !application)
  .flatMap(({ directory }) => {
    const name = basename(directory);
    const readme = readFileSync(join(root, 'packages', name, 'README.md'), 'utf8');
    const text = /```(?:ts|js)\n([\s\S]*?)```/.exec(readme)?.[1];
    expect(`packages/${name}/README.md has an example`, text !== undefined, 'There is no block of ts or js.');
    return text === undefined ? [] : [{ name, text, ...packagesOf(readme) }];
  });
await (installed ? runInstalled() : runFromSource());

/** The packages in the first shell block of a README: ours, and those from the registry. */
function packagesOf(readme) {
  const block = /```sh\n([\s\S]*?)```/.exec(readme)?.[1] ?? '';
  const wordsAfter = (start) => new RegExp(`^${start} ([^#\n]+)`, 'm').exec(block)?.[1].trim().split(/\s+/) ?? [];
  return { ours: wordsAfter('npm run tarballs --'), others: wordsAfter('npm install') };
}

async function runFromSource() {
  await forEachOf(examples, async ({ name, text }) => {
    // The file is inside the package, so that its imports resolve like those of the package. Git and lint ignore it.
    const scratch = join(root, 'packages', name, 'out-tsc/readme-example');
    try {
      await runExample(name, text, join(scratch, 'example.mts'), ['--conditions=@engram/source', '--import', 'tsx']);
    } finally {
      rmSync(scratch, { recursive: true, force: true });
    }
  });
}

async function runInstalled() {
  readTarballs();
  const pnpm = join(await installTool('pnpm', PNPM), 'node_modules/.bin/pnpm');
  const registry = await forbidRegistry();
  const scratch = mkdtempSync(join(tmpdir(), 'engram-examples-'));
  try {
    await forEachOf(examples, async ({ name, text, ours, others }) => {
      const project = join(scratch, name);
      mkdirSync(project);
      writeFileSync(join(project, 'package.json'), '{"private":true}');
      writeFileSync(join(project, '.npmrc'), registry.npmrc);
      const added = await run(pnpm, [...installArguments('pnpm', ours), ...others, '--prefer-offline'], {
        cwd: project,
        shell: process.platform === 'win32',
      });
      expect(`pnpm installs what packages/${name}/README.md names`, added.status === 0, added);
      await runExample(name, text, join(project, 'example.mjs'), []);
    });
    await countOnThreeNodes(join(scratch, 'cluster'));
    await rememberOnThreeNodes(join(scratch, 'engine'));
  } finally {
    registry.close();
    rmSync(scratch, { recursive: true, force: true });
  }
}

async function runExample(name, text, file, options) {
  mkdirSync(join(file, '..'), { recursive: true });
  // An example that needs a server gets its own, because the default port may be in use.
  const server = usualAddresses.some((address) => text.includes(address)) ? await startServer() : undefined;
  writeFileSync(
    file,
    usualAddresses.reduce((given, usual, at) => given.replaceAll(usual, server?.addresses[at] ?? usual), text),
  );
  const { status, stdout, stderr } = await run(process.execPath, [...options, file], {
    cwd: join(file, '..'),
    timeout: LIMIT_MS,
  });
  await server?.stop();
  const problem = status !== 0 ? `It ended with ${status}.` : stdout.trim() === '' ? 'It printed nothing.' : undefined;
  expect(`the example of packages/${name}/README.md`, problem === undefined, `${problem}\n${stdout}${stderr}`);
}

/**
 * Runs the counter of `@engram/cluster` as three processes and kills the primary. The others must continue, with
 * every view that it has counted.
 */
async function countOnThreeNodes(directory) {
  await asThreeProcesses(directory, async (nodes, until) => {
    const seenBy = ({ lines }) => Number(/seen (\d+) times/.exec(lines.at(-1))?.[1] ?? 0);
    const primaryFor = ({ lines }) => /its primary is (\S+)/.exec(lines.at(-1))?.[1];
    await until('three processes count together', () => nodes.every((node) => seenBy(node) >= 15));
    const primary = nodes.find(({ port }) => primaryFor(nodes[0]) === `node-${port}`);
    await kill(primary);
    const others = nodes.filter((node) => node !== primary);
    await until('they continue without the primary, and have lost none of its views', () =>
      others.every((node) => seenBy(node) > seenBy(primary) + 5 && primaryFor(node) !== `node-${primary.port}`),
    );
  });
}

/** Runs the agent of `@engram/engine` as three processes and kills one. The others must still know what it knew. */
async function rememberOnThreeNodes(directory) {
  await asThreeProcesses(directory, async (nodes, until) => {
    const knowsAll = (line) => line === '3 agents know the ferry';
    await until('three agents share their memories', () => nodes.every(({ lines }) => knowsAll(lines.at(-1))));
    const [first, ...others] = nodes;
    await kill(first);
    for (const node of others) node.lines.length = 0;
    await until('the others remember what a killed agent knew', () =>
      others.every(({ lines }) => lines.length > 10 && lines.slice(-5).every(knowsAll)),
    );
  });
}

/** Runs an example as three processes that know each other's ports, and kills them afterwards. */
async function asThreeProcesses(directory, use) {
  const ports = await freePorts(3);
  const nodes = ports.map((port, i) => {
    const child = spawn(process.execPath, ['example.mjs', port, ...ports.filter((_, other) => other !== i)], {
      cwd: directory,
      timeout: LIMIT_MS,
    });
    const node = { port, child, lines: [], errors: '' };
    child.stdout.on('data', (chunk) => node.lines.push(...String(chunk).trimEnd().split('\n')));
    child.stderr.on('data', (chunk) => (node.errors += chunk));
    return node;
  });
  const until = async (what, holds) => {
    const limit = Date.now() + LIMIT_MS;
    while (!holds() && Date.now() < limit) await new Promise((resolve) => setTimeout(resolve, 50));
    const report = nodes.map(({ port, lines, errors }) => `${port}: ${lines.at(-1)}\n${errors}`).join('\n');
    expect(what, holds(), report);
  };
  try {
    await use(nodes, until);
  } finally {
    for (const { child } of nodes) child.kill('SIGKILL');
  }
}

async function kill({ child }) {
  // False if the example has crashed, which was reported.
  if (child.kill('SIGKILL')) await once(child, 'exit');
}

/** Ports that were free a moment ago, for UDP and TCP alike. */
async function freePorts(count) {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  const ports = servers.map((server) => String(server.address().port));
  await Promise.all(servers.map((server) => once(server.close(), 'close')));
  return ports;
}

/** Starts a server: from source, unless there is a build. */
async function startServer() {
  const data = mkdtempSync(join(tmpdir(), 'engram-example-server-'));
  const server = spawn(
    process.execPath,
    [
      ...(installed
        ? ['apps/server/bin/engram.js']
        : ['--conditions=@engram/source', '--import', 'tsx', 'apps/server/src/main.ts']),
      'start',
      '--data-dir',
      data,
      '--http-port',
      '0',
      '--grpc-port',
      '0',
    ],
    { cwd: root, timeout: LIMIT_MS },
  );
  const ended = once(server, 'exit');
  let output = '';
  for (const stream of [server.stdout, server.stderr]) stream.on('data', (chunk) => (output += chunk));
  while (!output.includes('  status ') && server.exitCode === null)
    await Promise.race([once(server.stdout, 'data'), ended]);
  return {
    addresses: [/gRPC +(\S+)/i.exec(output)?.[1], /http:\/\/([\d.:]+)/.exec(output)?.[1]],
    async stop() {
      server.kill('SIGTERM');
      await ended;
      rmSync(data, { recursive: true, force: true });
    },
  };
}
