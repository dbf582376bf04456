/** Which test files the slow tier runs, and which of their tests. */
import { readFileSync } from 'node:fs';

const slowFile = /(\.slow\.spec|\/any-input\.laws)\.ts$/;
/** The quick tier leaves a test to the slow one if its title, or that of its suite, has this tag. */
export const slowTag = /@slow\b/;
/** The quick files that the slow tier repeats in full. */
const shortened = process.env['TEST_NIGHTLY']
  ? /@slow\b|TEST_TIER|quickFetch|\b(cases|someOf|nightly)\(/
  : /TEST_TIER|quickFetch|\bsomeOf\b.*test-tier/;

export function isInSlowTier(file: string): boolean {
  if (slowFile.test(file)) return true;
  const text = readFileSync(file, 'utf8');
  return slowTag.test(text) || shortened.test(text);
}

/** Whether the slow tier runs only the tagged tests of the file, because the quick tier runs the others with all their cases. */
export function runsOnlyTagged(file: string): boolean {
  if (process.env['TEST_TIER'] !== 'slow' || slowFile.test(file)) return false;
  const text = readFileSync(file, 'utf8');
  return slowTag.test(text) && !shortened.test(text) && !/\bcases\(/.test(text);
}
