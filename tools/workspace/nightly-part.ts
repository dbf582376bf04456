/** Runs one part of the longer proofs: the one that `NIGHTLY_PART` names, or else the one that the commit chooses. */
import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../e2e/releases/releases.js';
import { projectFiles } from './checkout.mjs';

/** A test file with further cases belongs to the first of these parts that matches it. */
const areas: Readonly<Record<string, RegExp>> = {
  'cases-netsim': /^apps\/netsim\//,
  'cases-cluster': /^packages\/cluster\//,
  'cases-memory': /^packages\/memory\//,
  'cases-others': /^(?!tools\/e2e\/process\/)/,
};
const withFurtherCases = projectFiles().filter(
  (file) => /\.(spec|laws)\.ts$/.test(file) && /\b(cases|nightly)\(/.test(readFileSync(join(root, file), 'utf8')),
);
const areaOf = (file: string): string | undefined => Object.keys(areas).find((name) => areas[name]!.test(file));
const vitest = ['node_modules/vitest/vitest.mjs', 'run'];

/** The arguments of Node.js for each. */
const parts: Readonly<Record<string, readonly string[]>> = Object.fromEntries([
  ...Object.keys(areas).map((name) => [name, [...vitest, ...withFurtherCases.filter((file) => areaOf(file) === name)]]),
  ...['consumers', 'cookbook', 'fuzz', 'kill-slow', 'older-upgrade'].map((step) => [
    step,
    ['tools/workspace/test.mjs', step],
  ]),
]);

const names = Object.keys(parts);
const commit = (): string => execFileSync('git', ['rev-parse', 'HEAD'], { cwd: root, encoding: 'utf8' });
const part = process.env['NIGHTLY_PART'] || names[Number.parseInt(commit().slice(0, 8), 16) % names.length]!;
if (!names.includes(part)) {
  console.error(`NIGHTLY_PART is "${part}". Choose from: ${names.join(' ')}.`);
  process.exit(2);
}
console.log(`NIGHTLY_PART=${part} npm run test:part`);
const env = { ...process.env, TEST_NIGHTLY: '1' };
process.exitCode = spawnSync(process.execPath, parts[part]!, { cwd: root, env, stdio: 'inherit' }).status ?? 1;
