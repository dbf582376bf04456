import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import path, { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { ownCopy } from './own-copy.js';

let scratch: string;
let server: string;
let user: string;

function write(path: string, text: string): void {
  mkdirSync(dirname(join(scratch, 'cache', path)), { recursive: true });
  writeFileSync(join(scratch, 'cache', path), text);
}

/** A package that exports its version, followed by what its dependencies export. */
function add(path: string, name: string, version: string, needs: string[] = [], more = {}): void {
  const dependencies = Object.fromEntries(needs.map((one) => [one, '*']));
  write(`${path}/package.json`, JSON.stringify({ name, version, main: 'dist/index.js', dependencies, ...more }));
  const parts = [`'${name}@${version}'`, ...needs.map((one) => `require('${one}')`)];
  write(`${path}/dist/index.js`, `module.exports = [${parts.join()}];`);
}

beforeEach(() => {
  scratch = mkdtempSync(join(tmpdir(), 'engram-copy-'));
  server = join(scratch, 'cache/node_modules/@engram/server');
  user = join(scratch, 'user');
  add('node_modules/@engram/server', '@engram/server', '1', ['a', 'b', 'linked'], {
    optionalDependencies: { 'for-another-system': '*' },
    peerDependencies: { '@engram/embedder': '*' },
    peerDependenciesMeta: { '@engram/embedder': { optional: true } },
  });
  write('node_modules/@engram/server/bin/engram.js', `console.log(require('../dist').flat(9).join(' '));`);
  add('node_modules/a', 'a', '1', ['b']);
  add('node_modules/a/node_modules/b', 'b', '2');
  add('node_modules/b', 'b', '1');
  add('node_modules/unrelated', 'unrelated', '1');
  // As pnpm lays packages out.
  add('store/node_modules/linked', 'linked', '1', ['b']);
  add('store/node_modules/b', 'b', '3');
  symlinkSync(join(scratch, 'cache/store/node_modules/linked'), join(scratch, 'cache/node_modules/linked'), 'junction');
});
afterEach(() => rmSync(scratch, { recursive: true, force: true }));

test('the copy runs without its original, and each package gets the version that it had', async () => {
  const copy = ownCopy(user, server);
  expect(copy.isInstalled).toBe(false);
  await copy.install();
  rmSync(join(scratch, 'cache'), { recursive: true });
  expect(execFileSync(process.execPath, [copy.script], { encoding: 'utf8' })).toBe(
    '@engram/server@1 a@1 b@2 b@1 linked@1 b@3\n',
  );
  expect(existsSync(join(copy.directory, 'node_modules/unrelated'))).toBe(false);
  expect(ownCopy(user, dirname(dirname(copy.script)))).toMatchObject({ directory: copy.directory, isInstalled: true });
});

test('the copy has what our packages publish, also where Node.js gives paths a prefix', async () => {
  add('node_modules/@engram/server', '@engram/server', '1', ['a'], { files: ['bin', 'dist'] });
  write('node_modules/@engram/server/notes.txt', '');
  const copy = ownCopy(user, server);
  if (process.platform === 'linux') {
    // Stands for the `\\?\` of Windows: another absolute path to the same file.
    const prefix = '/proc/self/root';
    const spy = vi.spyOn(path, 'toNamespacedPath');
    spy.mockImplementation((file) => (String(file).startsWith(scratch) ? prefix + file : file));
    syncBuiltinESMExports();
    onTestFinished(() => {
      spy.mockRestore();
      syncBuiltinESMExports();
    });
  }
  await copy.install();
  expect(readdirSync(dirname(dirname(copy.script))).sort()).toEqual(['bin', 'dist', 'package.json']);
  expect(readdirSync(join(copy.directory, 'node_modules/a')).sort()).toEqual(['dist', 'package.json']);
});

test('another build of the same version gets its own copy, and so does one with the embedder', async () => {
  const first = ownCopy(user, server);
  write('node_modules/@engram/server/dist/chunk.js', '// changed');
  const second = ownCopy(user, server);
  add('node_modules/@engram/embedder', '@engram/embedder', '1');
  const third = ownCopy(user, server);
  expect(new Set([first, second, third].map(({ directory }) => directory)).size).toBe(3);
  await third.install();
  expect(existsSync(join(third.directory, 'node_modules/@engram/embedder/dist/index.js'))).toBe(true);
});

test('a copy that fails leaves nothing, and a missing package is named', async () => {
  const copy = ownCopy(user, server);
  rmSync(join(scratch, 'cache/node_modules/b'), { recursive: true });
  await expect(copy.install()).rejects.toThrow('ENOENT');
  expect(readdirSync(join(user, 'program'))).toEqual([]);
  expect(() => ownCopy(user, server)).toThrow('has no usable package b');
});
