/**
 * `npm run test:git-install`: installs the last commit of this clone from git with npm 11 and 12, each with an empty home, and
 * uses the result. Each npm builds Engram, which takes minutes. `-- --npm 12 global npx` runs only what is named. It needs Linux.
 */
import { execFileSync } from 'node:child_process';
import { appendFileSync, copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { parseArgs } from 'node:util';
import { commandsIn, readmeOf } from '../e2e/examples/readme.ts';
import { Terminal } from '../e2e/harness/terminal.ts';
import { expect, forbidRegistry, run } from './check.mjs';
import { root } from './ensure-installed.mjs';
import { installTool } from './install-tool.mjs';

const LIMIT_MS = 120_000;

const [installLine, importLine, setupLine] = commandsIn(readmeOf('.', 'Install'))[0];
const upgradeLines = commandsIn(readFileSync(join(root, 'docs/operations/upgrade.md'), 'utf8')).find(([first]) =>
  first.startsWith('npm pack '),
);
const [, source] = /^npm install --global (.+?) +#/.exec(installLine);
const setup = `${setupLine} --yes`;
const recall = 'engram recall "What do I do about a failing test?"';

/** Each way installs Engram and runs `engram setup`. */
const ways = {
  /** The lines of the README, and then those of the upgrade page. */
  async global({ clone, prefix, type, typeOffline }) {
    const recalls = async (when) => {
      const { stdout } = await typeOffline(recall);
      expect(`it recalls the imported notes ${when}`, stdout.includes('A test that fails now and then'), stdout);
    };
    copyFileSync(join(clone, 'CONTRIBUTING.md'), join(clone, 'notes.md'));
    await type(installLine);
    await typeOffline(importLine);
    await typeOffline(setup);
    await recalls('after the installation');

    const news = 'This line came with the upgrade.\n';
    appendFileSync(join(clone, 'README.md'), news);
    await type('git -c user.name=Reader -c user.email=reader@localhost commit --quiet --all --message Upgrade');
    for (const line of upgradeLines) await type(line);
    const readme = readFileSync(join(prefix, 'lib/node_modules/engram-workspace/README.md'), 'utf8');
    expect('the upgrade has installed the new commit', readme.endsWith(news), readme);
    await recalls('after the upgrade');
  },
  async local({ clone, type, typeOffline }) {
    await type(`cd ~/project && npm install ${source.replace('$PWD', clone)}`);
    await typeOffline(`cd ~/project && npx --no ${setup}`);
  },
  async npx({ clone, type, typeOffline }) {
    const engram = `cd && npx --yes ${source.replace('$PWD', clone)}`;
    await type(`${engram} --version`);
    await typeOffline(setup.replace('engram', engram));
  },
};

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { npm: { type: 'string', multiple: true, default: ['11', '12'] } },
});
const wanted = positionals.length > 0 ? positionals : Object.keys(ways);
if (!wanted.every((way) => way in ways)) throw new Error(`Choose from: ${Object.keys(ways).join(' ')}.`);
for (const major of values.npm) {
  const programs = [join(await installTool('npm', major), 'node_modules/.bin')];
  const caches = mkdtempSync(join(tmpdir(), 'engram-git-caches-'));
  try {
    for (const way of wanted) await check(way, programs, caches);
  } finally {
    rmSync(caches, { recursive: true, force: true });
  }
}

/**
 * @param {string[]} programs directories that come first on the PATH
 * @param {string} caches of npm and Nx, so that only the first installation with each npm downloads and compiles
 */
async function check(way, programs, caches) {
  const scratch = mkdtempSync(join(tmpdir(), `engram-git-${way}-`));
  const [home, clone, prefix] = ['home', 'clone', 'prefix'].map((name) => join(scratch, name));
  const registry = await forbidRegistry();
  try {
    for (const directory of [join(home, 'project'), join(prefix, 'lib')]) mkdirSync(directory, { recursive: true });
    execFileSync('git', ['clone', '--quiet', root, clone]);
    writeFileSync(join(home, '.npmrc'), `${await registrySettings()}${registry.npmrc}`);
    // `npm run` has added the tools of this clone, which a reader does not have.
    const ofMachine = process.env.PATH.split(delimiter).filter((directory) => !directory.includes('node_modules'));
    const kept = /^(?:NODE_EXTRA_CA_CERTS|\w+_PROXY)$/i;
    const env = {
      ...Object.fromEntries(Object.entries(process.env).filter(([name]) => kept.test(name))),
      PATH: [join(prefix, 'bin'), ...programs, ...ofMachine].join(delimiter),
      HOME: home,
      npm_config_prefix: prefix,
      npm_config_cache: join(caches, 'npm'),
      NX_CACHE_DIRECTORY: join(caches, 'nx'),
      NX_WORKSPACE_DATA_DIRECTORY: join(caches, 'nx-data'),
    };
    const shell = shellIn({ cwd: clone, env });
    const { stdout } = await run('sh', ['-c', 'echo npm $(npm --version), Node $(node --version)'], { cwd: home, env });
    console.log(`${way}: ${stdout.trim()}`);
    await ways[way]({ clone, prefix, ...shell });
    rmSync(join(caches, 'npm/_npx'), { recursive: true, force: true });
    const { command, args } = JSON.parse(readFileSync(join(home, '.claude.json'), 'utf8')).mcpServers.engram;
    await useEngram(command, args[0], { cwd: home, env, timeout: LIMIT_MS });
  } catch (error) {
    expect(`${way}: it installs`, false, error.message);
  } finally {
    registry.close();
    rmSync(scratch, { recursive: true, force: true });
  }
}

/** Runs lines as a reader types them, and throws with the output of one that fails. */
function shellIn(options) {
  async function type(line, [command, ...args] = ['sh', '-c', line]) {
    const result = await run(command, args, options);
    if (result.status !== 0) throw new Error(`${line}\nended with ${result.status}:\n${result.stdout}${result.stderr}`);
    console.log(`ok    ${line}`);
    return result;
  }
  // An import must not reach a node of this machine at the default address, and the agents' node must end with the line.
  const namespaces = [
    ...(process.getuid() === 0 ? [] : ['--user', '--map-root-user']),
    ...['--net', '--pid', '--mount-proc', '--fork', '--kill-child'],
  ];
  const typeOffline = (line) => type(line, ['unshare', ...namespaces, 'sh', '-c', `ip link set lo up && ${line}`]);
  return { type, typeOffline };
}

/** Uses the program that the client starts, after the packages of npx were deleted. */
async function useEngram(node, script, options) {
  const args = [script, 'start', '--data-dir', 'data', '--http-port', '0', '--grpc-port', '0'];
  const server = new Terminal(node, args, options);
  try {
    const address = await server.banner();
    const engram = (...args) => run(node, [script, ...args, '--url', address], options);
    const [stored, recalled] = [await engram('store', 'The grey cat is called Ash'), await engram('recall', 'cat')];
    expect(`it stores and recalls`, recalled.stdout.includes('called Ash'), { stored, recalled });
    for (const path of ['/', '/docs']) {
      const page = await (await fetch(address + path, { headers: { accept: 'text/html' } })).text();
      expect(`it serves ${path}`, /<!doctype html/i.test(page), page);
    }
    const optional = `for (const name of ['@aws-sdk/client-ec2', '@aws-sdk/client-s3', '@engram/embedder', 'onnxruntime-web']) await import(name);`;
    const loaded = await run(node, ['--input-type=module', '-e', optional], { ...options, cwd: join(script, '..') });
    expect(`it has the EC2 and S3 clients and the runtime for models`, loaded.status === 0, loaded);
  } finally {
    await server.kill('SIGTERM');
  }
}

/** What the npm of this machine needs to reach its registry. */
async function registrySettings() {
  const { stdout } = await run('npm', ['config', 'get', 'registry', 'cafile']);
  return stdout.replace(/^.*=null\n/gm, '');
}
