/**
 * `npm run test:git-install`: installs the last commit of this clone from git in each way that the README names, in an empty
 * directory with an empty home, and uses the result. Each way builds Engram, which takes minutes. `-- global npx` runs only
 * the named ways. It uses the npm on the PATH.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Terminal } from '../e2e/harness/terminal.ts';
import { expect, forbidRegistry, run } from './check.mjs';
import { root } from './ensure-installed.mjs';

const LIMIT_MS = 120_000;
const shell = process.platform === 'win32';
const url = `git+${pathToFileURL(root)}`;

/** Each way installs Engram and runs `engram setup` with the given arguments. */
const ways = {
  local: (setup) => [
    ['npm', 'install', url],
    ['npx', '--no', 'engram', ...setup],
  ],
  global: (setup, prefix) => [
    ['npm', 'install', '--global', url],
    [join(prefix, shell ? '' : 'bin', 'engram'), ...setup],
  ],
  npx: (setup) => [['npx', '--yes', url, ...setup]],
};

const wanted = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(ways);
if (!wanted.every((way) => way in ways)) throw new Error(`Choose from: ${Object.keys(ways).join(' ')}.`);
for (const way of wanted) await check(way);

async function check(way) {
  const scratch = mkdtempSync(join(tmpdir(), `engram-git-${way}-`));
  const [home, cwd, prefix] = ['home', 'project', 'prefix'].map((name) => join(scratch, name));
  const registry = await forbidRegistry();
  try {
    for (const directory of [home, cwd, join(prefix, 'lib')]) mkdirSync(directory, { recursive: true });
    writeFileSync(join(home, '.npmrc'), `${await registrySettings()}${registry.npmrc}`);
    const kept = /^(?:PATH|PATHEXT|SYSTEMROOT|COMSPEC|TEMP|TMP|NODE_EXTRA_CA_CERTS|\w+_PROXY)$/i;
    const env = {
      ...Object.fromEntries(Object.entries(process.env).filter(([name]) => kept.test(name))),
      ...Object.fromEntries(['HOME', 'USERPROFILE', 'APPDATA', 'LOCALAPPDATA'].map((name) => [name, home])),
      npm_config_prefix: prefix,
      npm_config_cache: join(scratch, 'cache'),
    };
    for (const [command, ...args] of ways[way](['setup', 'claude-code', '--yes'], prefix)) {
      const result = await run(command, args, { cwd, env, shell });
      expect(`${way}: ${command} ${args.join(' ')}`, result.status === 0, result);
      if (result.status !== 0) return;
    }
    rmSync(join(scratch, 'cache'), { recursive: true });
    const { command, args } = JSON.parse(readFileSync(join(home, '.claude.json'), 'utf8')).mcpServers.engram;
    await useEngram(way, command, args[0], { cwd, env, timeout: LIMIT_MS });
  } finally {
    registry.close();
    rmSync(scratch, { recursive: true, force: true });
  }
}

/** Uses the program that the client starts, after npm's cache was deleted. */
async function useEngram(way, node, script, options) {
  const args = [script, 'start', '--data-dir', 'data', '--http-port', '0', '--grpc-port', '0'];
  const server = new Terminal(node, args, options);
  try {
    const address = await server.banner();
    const engram = (...args) => run(node, [script, ...args, '--url', address], options);
    const [stored, recalled] = [await engram('store', 'The grey cat is called Ash'), await engram('recall', 'cat')];
    expect(`${way}: it stores and recalls`, recalled.stdout.includes('called Ash'), { stored, recalled });
    for (const path of ['/', '/docs']) {
      const page = await (await fetch(address + path, { headers: { accept: 'text/html' } })).text();
      expect(`${way}: it serves ${path}`, /<!doctype html/i.test(page), page);
    }
    const optional = `for (const name of ['@aws-sdk/client-s3', '@engram/embedder', 'onnxruntime-web']) await import(name);`;
    const loaded = await run(node, ['--input-type=module', '-e', optional], { ...options, cwd: join(script, '..') });
    expect(`${way}: it has the S3 client and the runtime for models`, loaded.status === 0, loaded);
  } finally {
    await server.kill('SIGTERM');
  }
}

/** What the npm of this machine needs to reach its registry. */
async function registrySettings() {
  const { stdout } = await run('npm', ['config', 'get', 'registry', 'cafile'], { shell });
  return stdout.replace(/^.*=null\n/gm, '');
}
