/** The scripts for operators. How they end in a healthy and in a broken cluster is tested by `npm run process:longer`. */
import { spawnSync } from 'node:child_process';
import { copyFileSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { namesIn } from '../checkout.mjs';

const root = resolve(import.meta.dirname, '../../..');
const directory = join(root, 'tools/ops');
const scripts = namesIn(directory).filter((name) => name.endsWith('.sh'));
const called = scripts.filter((name) => name !== 'common.sh');

beforeEach(({ skip }) =>
  skip(process.platform === 'win32' || spawnSync('bash', ['--version']).status !== 0, 'the scripts need bash'),
);

test.each(called)('%s says how it is called, and refuses what it does not know', (name) => {
  const run = (...args: string[]) => spawnSync(join(directory, name), args, { encoding: 'utf8' });
  expect(run('--help')).toMatchObject({ status: 0, stdout: expect.stringContaining(`  ${name}`) as string });
  expect(run('--what')).toMatchObject({ status: 2, stderr: expect.stringContaining('no option --what') as string });
});

test.each(called)('%s works through a link, and does nothing as a copy without common.sh', (name) => {
  const elsewhere = mkdtempSync(join(tmpdir(), 'engram-scripts-'));
  onTestFinished(() => rmSync(elsewhere, { recursive: true }));
  symlinkSync(join(directory, name), join(elsewhere, 'link'));
  copyFileSync(join(directory, name), join(elsewhere, 'copy'));
  const help = (file: string) => spawnSync(join(elsewhere, file), ['--help'], { encoding: 'utf8' });
  expect(help('link')).toMatchObject({ status: 0, stderr: '' });
  expect(help('copy')).toMatchObject({
    status: 2,
    stdout: '',
    stderr: expect.stringMatching(/^.*common.sh.*\n$/) as string,
  });
});

test.each([
  ['engram-backup.sh full --keep 0', 'at least 1'],
  ['latency_test.sh --duration 10m', 'without a unit'],
  ['latency_test.sh --duration 1 --target-ops 2', 'fewer than 100 requests'],
  ['benchmark.sh --read-pct 70%', 'without a unit'],
  ['benchmark.sh --mode mixed --read-pct 70 --write-pct 40', 'add up to 100'],
  ['benchmark.sh --mode scaling --min-nodes 5 --max-nodes 4', 'the smaller first'],
  ['capacity_planner.sh --current-load --writes 5', 'cannot be combined'],
  ['capacity_planner.sh --current-load --target-nodes 0', 'from 1'],
  ['validate_partition_recovery.sh --before yesterday', 'neither a time'],
  ['validate_partition_recovery.sh --before 20 --after 10', 'cannot be later'],
  ['validate_cluster_balance.sh --threshold 20%', 'without a unit'],
  ['engram_diagnostics.sh --output .', 'exists already'],
])('%s is refused before a node is asked', (line, words) => {
  const [name, ...args] = line.split(' ');
  const ended = spawnSync(join(directory, name!), [...args, '--url', 'http://127.0.0.1:1'], { encoding: 'utf8' });
  expect(ended).toMatchObject({ status: 2, stderr: expect.stringContaining(words) as string });
});

test('each script is in the runbooks', () => {
  const page = readFileSync(join(root, 'docs/operations/scripts.md'), 'utf8');
  expect(called.filter((name) => !page.includes(`\`${name}\``))).toEqual([]);
});

const hasShellcheck = spawnSync('shellcheck', ['--version']).status === 0;
test.runIf(hasShellcheck)(
  'shellcheck has nothing to say',
  { meta: { skipReason: 'shellcheck is not installed' } },
  () => {
    const machines = join(root, 'tools/e2e/runbooks/machines');
    const files = [
      ...scripts.map((name) => join(directory, name)),
      ...namesIn(machines).map((name) => join(machines, name)),
      join(root, 'tools/e2e/runbooks/world.sh'),
    ];
    const { stdout } = spawnSync('shellcheck', ['-x', ...files], { encoding: 'utf8' });
    expect(stdout).toBe('');
  },
);
