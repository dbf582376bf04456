/** The part of the longer proofs that `.ci/run` adds: the one that `NIGHTLY_PART` names, or else the one that the commit chooses. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { projectFiles } from './checkout.mjs';
import { root } from './ensure-installed.mjs';

/**
 * A part is a task of the slow tier, which then has all its cases and so need not run twice, or a further target.
 *
 * @param {readonly string[]} furtherTargets
 */
export function nightlyPart(furtherTargets) {
  const withFurtherCases = projectFiles()
    .filter((file) => /^(packages|apps)\/.*\.(spec|laws)\.ts$/.test(file))
    .filter((file) => /\b(cases|nightly)\(/.test(readFileSync(join(root, file), 'utf8')))
    .map((file) => `${file.split('/')[1]}:test-slow`);
  const parts = [...new Set(withFurtherCases), 'tools:simulations', 'tools:consumers', ...furtherTargets];
  const commit = () => execFileSync('git', ['rev-parse', 'HEAD'], { cwd: root, encoding: 'utf8' });
  const part = process.env.NIGHTLY_PART || parts[Number.parseInt(commit().slice(0, 8), 16) % parts.length];
  if (parts.includes(part)) return part;
  console.error(`NIGHTLY_PART is "${part}". Choose from: ${parts.join(' ')}.`);
  process.exit(2);
}
