/** Counts the tests of a target. The counts end its output, which Nx prints again when it takes the target from its cache. */
import { stripVTControlCharacters } from 'node:util';

/**
 * Reads the summary of Vitest, or else the lines of `check.mjs`. A target that fails without a failed test counts as one
 * failure. One that passes without tests, such as a build, adds nothing.
 *
 * @param {readonly string[]} lines the output, without colours
 */
export function countTests(lines, hasFailed) {
  const summary = lines.findLast((line) => /^ +Tests {2}\d.* \(\d+\)$/.test(line));
  const of = (state) => Number(new RegExp(`(\\d+) ${state}`).exec(summary)?.[1] ?? 0);
  const marked = (mark) => lines.filter((line) => line.startsWith(mark)).length;
  const ofOtherTier = Number.parseInt(
    lines.findLast((line) => line.endsWith('tests belong to the other tier.')) ?? '0',
  );
  const [passed, failed, skipped] =
    summary === undefined
      ? [marked('ok    '), marked('FAIL  '), marked('skipped: ')]
      : [of('passed') + of('expected fail'), of('failed'), of('skipped') + of('todo') - ofOtherTier];
  return { passed, failed: Math.max(failed, hasFailed ? 1 : 0), skipped };
}

export function describeTotals({ passed, failed, skipped }) {
  return `${passed} passed, ${failed} failed${skipped > 0 ? `, ${skipped} skipped` : ''}`;
}

export function totalsLine(task, totals) {
  return `Tests of ${task}: ${describeTotals(totals)}.`;
}

/** The totals in an output of Nx, by task. */
export function totalsIn(output) {
  const lines = stripVTControlCharacters(output).matchAll(
    /^Tests of (\S+): (\d+) passed, (\d+) failed(?:, (\d+) skipped)?\./gm,
  );
  return new Map(
    [...lines].map(([, task, passed, failed, skipped = 0]) => [
      task,
      { passed: Number(passed), failed: Number(failed), skipped: Number(skipped) },
    ]),
  );
}
