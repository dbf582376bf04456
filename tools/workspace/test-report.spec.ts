import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { TestReport } from './test-report.mjs';
import { countTests, describeTotals, totalsLine } from './totals.mjs';

test.each([
  [[' Test Files  2 passed (2)', '      Tests  12 passed (12)'], false, '12 passed, 0 failed'],
  [
    ['      Tests  9 passed | 3 skipped (12)', '2 of the skipped tests belong to the other tier.'],
    false,
    '9 passed, 0 failed, 1 skipped',
  ],
  [['      Tests  2 failed | 9 passed | 1 expected fail | 3 skipped (15)'], true, '10 passed, 2 failed, 3 skipped'],
  [['      Tests  4 passed (4)', '     Errors  1 error'], true, '4 passed, 1 failed'],
  [['ok    one', 'FAIL  two', 'FAIL  three'], true, '1 passed, 2 failed'],
  [['Build success'], false, '0 passed, 0 failed'],
])('the totals of the output %#', (lines, hasFailed, totals) => {
  expect(describeTotals(countTests(lines, hasFailed))).toBe(totals);
});

/** `outputOfNx` gets the directory of the records. */
function reportOn(outputOfNx: (records: string) => string, hasNxPassed: boolean, expected: string[]) {
  const records = mkdtempSync(join(tmpdir(), 'engram-report-'));
  onTestFinished(() => rmSync(records, { recursive: true }));
  let text = '';
  const report = new TestReport(records, (line: string) => (text += `\n${line}`));
  writeFileSync(report.log, outputOfNx(records));
  return { hasPassed: report.finish(hasNxPassed, expected), text, last: text.split('\n').at(-1) };
}

const cached = `chatter\n${totalsLine('a:cached', { passed: 7, failed: 0, skipped: 1 })}\n`;

test('a cached target counts, and the output of a passed one is not shown', () => {
  const report = reportOn(() => cached, true, ['cached']);
  expect(report).toMatchObject({ hasPassed: true, last: '7 passed, 0 failed, 1 skipped' });
  expect(report.text).not.toContain('chatter');
});

test('the whole output of a failed target is shown', () => {
  const script = "console.log('the seed'); for (const at of Array(3000).keys()) console.log(at); process.exitCode = 3";
  const fail = (records: string): string =>
    spawnSync(process.execPath, [join(import.meta.dirname, 'measure.mjs'), process.execPath, '-e', script], {
      encoding: 'utf8',
      env: { ...process.env, GATE_RECORDS: records, NX_TASK_TARGET_PROJECT: 'a', NX_TASK_TARGET_TARGET: 'drill' },
    }).stdout;
  const report = reportOn((records) => cached + fail(records), false, ['cached', 'drill']);
  expect(report).toMatchObject({ hasPassed: false, last: '7 passed, 1 failed, 1 skipped' });
  expect(report.text).toMatch(/the seed[^]*2999\nRun it alone with: npx nx run a:drill/);
});

test.each([
  ['Nx fails by itself', false, ['cached']],
  ['a target has no result', true, ['cached', 'other']],
])('if %s, the run fails and shows the output of Nx', (_, hasNxPassed, expected) => {
  const report = reportOn(() => cached, hasNxPassed, expected);
  expect(report).toMatchObject({ hasPassed: false, last: '7 passed, 1 failed, 1 skipped' });
  expect(report.text).toContain('chatter');
});
