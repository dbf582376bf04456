import { chmodSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { compileCached } from './code-cache.js';

let scratch: string;
let file: string;
let directory: string;

beforeEach(() => {
  scratch = mkdtempSync(join(tmpdir(), 'engram-code-'));
  file = join(scratch, 'program.cjs');
  directory = join(scratch, 'cache/code');
  writeFileSync(file, '1 + 1');
});
afterEach(() => rmSync(scratch, { recursive: true }));

function run(variant = '') {
  const { script, save } = compileCached(file, directory, variant);
  const result: unknown = script.runInThisContext();
  save();
  return { result, isCached: script.cachedDataRejected === false };
}
const entries = () => readdirSync(directory).map((name) => join(directory, name));

test('the second run uses the code of the first, unless the source or the variant differs', () => {
  expect([run(), run(), run('start')].map(({ isCached }) => isCached)).toEqual([false, true, false]);
  writeFileSync(file, '1 + 2');
  expect(run()).toEqual({ result: 3, isCached: false });
});

test.each([0, 5, 40])('an entry that was cut to %i bytes is replaced', (length) => {
  run();
  for (const entry of entries()) writeFileSync(entry, readFileSync(entry).subarray(0, length));
  expect([run(), run()]).toEqual([false, true].map((isCached) => ({ result: 2, isCached })));
});

test('code that others can write is not used', ({ skip }) => {
  skip(process.platform === 'win32', 'Windows has no file modes');
  run();
  for (const entry of entries()) chmodSync(entry, 0o666);
  expect([run().isCached, run().isCached]).toEqual([false, true]);
  chmodSync(directory, 0o777);
  expect([run().isCached, run('start').isCached, entries().length]).toEqual([false, false, 1]);
});

test('the script runs where the cache cannot be written', () => {
  writeFileSync(join(scratch, 'cache'), '');
  expect(run()).toEqual({ result: 2, isCached: false });
});

test('old entries are removed', () => {
  for (let variant = 0; variant < 30; variant += 1) run(`${variant}`);
  expect(entries()).toHaveLength(24);
});

test('a cache that cannot be written is reported once, and the script runs', () => {
  const { script, save } = compileCached(file, join(file, 'below-a-file'), '');
  expect(script.runInThisContext()).toBe(2);
  expect([save(), save()]).toEqual([expect.stringContaining('cannot be kept in'), undefined]);
});
