import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, describe, expect, test } from 'vitest';
import { planOf } from '../plan.js';
import { runPlan } from '../run-plan.js';
import { scenarioNamed } from '../scenarios/index.js';
import { runCli } from './program.js';

const main = resolve(import.meta.dirname, '../main.ts');
const { execArgv } = process;
const directory = mkdtempSync(join(tmpdir(), 'netsim-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

async function netsim(...argv: string[]): Promise<{ code: number | undefined; out: string; err: string }> {
  let out = '';
  let err = '';
  const sink = (add: (text: string) => void) => ({ write: (text: string) => (add(text), true) });
  const code = await runCli(argv, {
    stdout: sink((text) => {
      out += text;
    }),
    stderr: sink((text) => {
      err += text;
    }),
    now: () => 0,
    script: main,
    execArgv,
  });
  return { code, out, err };
}

describe('netsim run', () => {
  test('prints hash, speed, checks, measurements and the command that repeats the run', async () => {
    const { code, out } = await netsim('run', '--scenario', 'kill-one', '--seed', '3');
    expect(code).toBe(0);
    expect(out).toContain(`trace hash ${runPlan(planOf(scenarioNamed('kill-one'), { seed: '3' })).report.hash}`);
    expect(out).toMatch(/ok {4}no-false-deaths/);
    expect(out).toMatch(/killToFirstMs +\d+/);
    expect(out).toMatch(/PASSED\nagain: netsim run kill-one --seed 3 --nodes 8 --preset fast/);
  });

  test('exits with 1 if a checker finds a violation, and prints it', async () => {
    const { code, out } = await netsim(
      'run',
      '--scenario',
      'kill-one',
      '--seed',
      '3',
      '--flaw',
      'says-everything-thrice',
    );
    expect(code).toBe(1);
    expect(out).toMatch(/FAIL {2}traffic\n +while nothing happened each node sent \d+ bytes a second/);
    expect(out).toContain('--flaw says-everything-thrice');
  });

  test('prints the events of the run with --transcript', async () => {
    const { out } = await netsim('run', '--scenario', 'kill-one', '--seed', '3', '--transcript');
    expect(out).toMatch(/^ +\d+\.\d{6} s +n\d +is killed$/m);
  });

  test.each([
    [['run', '--scenario', 'nix', '--seed', '1'], /no scenario nix[^]*Scenarios: failover, .*, kill-one, /],
    [['run', '--scenario', 'kill-one', '--seed', 'x'], /A seed is a whole number/],
    [['run', '--scenario', 'kill-one', '--seed', '1', '--nodes', '2'], /kill-one runs with 3 to 1000 nodes, not 2/],
    [['run', '--scenario', 'kill-one', '--seed', '1', '--nodes', '0'], /whole number from 1 to 1000/],
    [['run', '--scenario', 'kill-one', '--seed', '1', '--preset', 'slow'], /Presets are fast, lan, wan/],
    [['run', '--scenario', 'kill-one', '--seed', '1', '--flaw', 'nix'], /no flaw nix[^]*Flaws: forgets-to-refute/],
    [['run', '--seed', '1'], /a scenario is missing[^]*netsim run failover --seed 7/],
    [['run', 'failovr', '--seed', '1'], /no scenario failovr; did you mean failover\?/],
    [['run', 'split', '--scenario', 'calm', '--seed', '1'], /two scenarios are given: split and calm/],
    [['run', 'failover', '--seed', '1', '--nodes', '2'], /failover runs with 3 to 6 nodes, not 2/],
    [['run', 'failover', '--seed', '1', '--preset', 'wan'], /--preset does not apply to failover/],
    [['run', 'split', '--seed', '1', '--flaw', 'ignore-lease'], /no flaw ignore-lease; did you mean ignores-lease\?/],
    [['run', 'failover', '--habits', 'reads'], /--habits does not apply to failover/],
    [['sweep', 'memories-storm', '--faults', 'flood'], /It is all, or some of power-cut, /],
    [['run', 'failover', '--sed', '1'], /unknown option '--sed'[^]*Did you mean --seed\?/],
    [['sweep', '--scenario', 'all', '--seeds', '9..1'], /ends before it begins/],
    [['replay', '/nonexistent/run.json'], /cannot be read: ENOENT/],
    [['figures', '--rows', 'kill-first-lan-8,nix'], /no row has nix in its name[^]*Rows: kill-first-lan-8, /],
    [['figures', '--budget-minutes', 'x'], /Minutes are a number/],
    [['run', '--scenario', 'calm', '--seed', '1', '--loss', '2'], /A share is a number from 0 to 1/],
    [['dance'], /unknown command 'dance'/],
  ])('%j gives a clear error and exit code 64', async (argv, message) => {
    const { code, err, out } = await netsim(...argv);
    expect([code, out]).toEqual([64, '']);
    expect(err).toMatch(message);
  });
});

describe('netsim replay', () => {
  const file = join(directory, 'run.json');

  test('repeats a saved run with its schedule', async () => {
    await netsim('run', '--scenario', 'clean-split', '--seed', '4', '--save', file);
    const { code, out } = await netsim('replay', file);
    expect(code).toBe(0);
    expect(out).toContain('The same run as recorded.');
  });

  test('reports a different trace hash', async () => {
    const record = JSON.parse(readFileSync(file, 'utf8')) as { plan: { seed: string } };
    writeFileSync(file, JSON.stringify({ ...record, plan: { ...record.plan, seed: '5' } }));
    const { code, err } = await netsim('replay', file);
    expect(code).toBe(1);
    expect(err).toMatch(/differs from the record: trace hash [0-9a-f]+, recorded [0-9a-f]+/);
  });

  test('a run in which too little happened is void', async () => {
    await netsim('run', '--scenario', 'clean-split', '--seed', '4', '--save', file);
    const record = JSON.parse(readFileSync(file, 'utf8')) as { plan: object };
    writeFileSync(file, JSON.stringify({ ...record, hash: '', plan: { ...record.plan, schedule: [] } }));
    const { out } = await netsim('replay', file);
    expect(out).toMatch(
      /VOID: too little happened: only 0 faults, at least 2 are needed; only 0 dropped datagrams, at least 50 are needed/,
    );
  });

  test.each([
    ['not JSON', 'x'],
    ['not a recorded run', '{"format":"other"}'],
  ])('refuses a file that is %s', async (message, text) => {
    writeFileSync(file, text);
    const { code, err } = await netsim('replay', file);
    expect(code).toBe(64);
    expect(err).toContain(message);
  });
});

describe('netsim sweep', () => {
  test('gives the same statistics from one process as from two', async () => {
    const argv = ['sweep', '--scenario', 'kill-one', '--seeds', '1..4', '--jobs'];
    const [one, two] = [await netsim(...argv, '1'), await netsim(...argv, '2')];
    expect(one.out).toContain('kill-one: 4 passed, 0 failed, 0 void');
    expect(one.out).toMatch(/PASSED: 4 runs in 0\.0 s, no violation, so fewer than 0\.75 per run/);
    expect(sorted(two.out)).toEqual(sorted(one.out));
  });
});

describe('netsim shrink', () => {
  const file = join(directory, 'failed.json');

  test('writes a smaller run that can be replayed, and prints its size', async () => {
    await netsim(
      'run',
      '--scenario',
      'kill-one',
      '--seed',
      '3',
      '--nodes',
      '6',
      '--flaw',
      'answers-no-pings',
      '--save',
      file,
    );
    const { code, out, err } = await netsim('shrink', file, '--attempts', '60');
    expect([code, err]).toEqual([0, '']);
    expect(out).toMatch(/^[a-z-]+: from 1 actions, 6 nodes to \d actions, \d nodes in \d+ attempts/);
    expect(out).toContain(`again: netsim replay ${file}.min.json`);
    const replayed = await netsim('replay', `${file}.min.json`);
    expect(replayed.code).toBe(1);
    expect(replayed.out).toContain('The same run as recorded.');
    expect(replayed.out).toContain(`again: netsim replay ${file}.min.json`);
  });

  test('refuses a run that did not fail', async () => {
    await netsim('run', '--scenario', 'kill-one', '--seed', '3', '--save', file);
    const { code, err } = await netsim('shrink', file);
    expect(code).toBe(64);
    expect(err).toMatch(/nothing to shrink: no checker fails in this run/);
  });
});

test('a run of a cluster can be saved, repeated, drawn and made smaller', async () => {
  const [file, page] = [join(directory, 'cluster.json'), join(directory, 'cluster.html')];
  const failed = await netsim('run', 'power-cut', '--seed', '1', '--flaw', 'acknowledges-before-sync', '--save', file);
  expect(failed.code).toBe(1);
  expect(failed.out).toMatch(/FAIL {2}nothing-lost +Every acknowledged write/);
  expect(failed.out).toContain('again: netsim run power-cut --seed 1 --flaw acknowledges-before-sync');
  const shrunk = await netsim('shrink', file, '--attempts', '2');
  expect(shrunk.out).toMatch(/^nothing-lost: from 6 actions, 3 nodes to \d actions/);
  const replayed = await netsim('replay', `${file}.min.json`, '--report', page);
  expect(replayed.out).toContain('The same run as recorded.');
  expect(readFileSync(page, 'utf8')).toContain('FAILED');
});

test('--report writes an HTML page for a run and for a replay', async () => {
  const [file, page] = [join(directory, 'drawn.json'), join(directory, 'drawn.html')];
  await netsim('run', '--scenario', 'kill-one', '--seed', '3', '--save', file, '--report', page);
  expect(readFileSync(page, 'utf8')).toContain('<code>netsim run kill-one --seed 3 --nodes 8 --preset fast</code>');
  await netsim('replay', file, '--report', page);
  expect(readFileSync(page, 'utf8')).toContain(`<code>netsim replay ${file}</code>`);
});

describe('netsim figures', () => {
  const argv = [
    'figures',
    '--seeds',
    '1..2',
    '--jobs',
    '1',
    '--rows',
    'kill-first-lan-8,kill-all-fast-8',
    '--out',
    join(directory, 'figures.jsonl'),
  ];

  test('prints a row per target, writes each run at once and does not repeat it', async () => {
    const first = await netsim(...argv);
    expect(first.out).toMatch(/^code [0-9a-f]{24}$/m);
    expect(first.out).toMatch(
      /^\| kill → first observer, `lan`, N = 8 \| 2 deaths \| p50 [\d.]+ s, p99 [\d.]+ s \([\d.]+ × p50\) \| p50 ≤ 5 s, p99 ≤ 1\.5 × p50 \| (open|missed) \|$/m,
    );
    expect(first.out).toMatch(
      /^\| kill → all observers, `fast`, N = 8 \| 2 deaths \| .*false deaths 0 \(< 1\.5 per run\)/m,
    );
    const lines = readFileSync(join(directory, 'figures.jsonl'), 'utf8');
    expect(lines.split('\n').length).toBe(5);
    const again = await netsim(...argv, '--budget-minutes', '0');
    expect(again.out).toBe(first.out);
    expect(readFileSync(join(directory, 'figures.jsonl'), 'utf8')).toBe(lines);
  });

  test('marks rows that were not measured', async () => {
    const { out } = await netsim('figures', '--rows', 'speed', '--budget-minutes', '0');
    expect(out).toMatch(
      /\| 100 members for 60 s of the world, `lan` \| 0 \| not measured \| < 10 s of wall time \| \|/,
    );
  });
});

test('the command that repeats a run includes --loss if it was given', async () => {
  const { out } = await netsim('run', '--scenario', 'kill-one', '--seed', '3', '--loss', '0.03');
  expect(out).toContain('again: netsim run kill-one --seed 3 --nodes 8 --preset fast --loss 0.03');
});

const sorted = (text: string): string[] => text.split('\n').sort();

test('another process gets the same trace hash', async () => {
  const { stdout } = await promisify(execFile)(
    process.execPath,
    [...execArgv, main, 'run', '--scenario', 'flapping', '--seed', '11'],
    { cwd: resolve(import.meta.dirname, '../..') },
  );
  expect(stdout).toContain(`trace hash ${runPlan(planOf(scenarioNamed('flapping'), { seed: '11' })).report.hash}`);
});

test('netsim scenarios lists scenarios and planted bugs', async () => {
  const { out } = await netsim('scenarios');
  expect(out).toMatch(/Whole clusters[^]*failover +The primary[^]*Membership alone[^]*kill-one +One process is killed/);
  expect(out).toMatch(/forgets-to-refute +Members ignore gossip .* \(views-heal in clean-split\)/);
});

test.each(['', 'run', 'sweep', 'replay', 'shrink', 'figures', 'scenarios'])('netsim %s --help', async (command) => {
  const { code, out } = await netsim(...(command === '' ? [] : [command]), '--help');
  expect(code).toBe(0);
  // The default number of processes is the number of cores, which differs between machines.
  expect(out.replace(/(processes at one time\s+\(default:)\s+\d+\)/, '$1 cores)')).toMatchSnapshot();
});
