/** The units in `deployments/systemd`. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { expect, test } from 'vitest';
import { resolveConfig } from './index.js';

const directory = resolve(import.meta.dirname, '../../../../deployments/systemd');
const read = (name: string): string => readFileSync(join(directory, name), 'utf8');
const one = read('engram.service');
const several = read('engram@.service');

test('a node finds its data where systemd lets it write, and has the time to hand over', () => {
  const env = Object.fromEntries(
    [...one.matchAll(/^Environment=(ENGRAM_\w+)=(.*)$/gm)].map(([, key, value]) => [key!, value]),
  );
  const { config } = resolveConfig({ env, flags: {} });
  const valueOf = (key: string): string => new RegExp(`^${key}=(.*)$`, 'm').exec(one)![1]!;
  expect(config.node.data_dir).toBe(`/var/lib/${valueOf('StateDirectory')}`);
  expect(Number(valueOf('TimeoutStopSec')) * 1_000).toBeGreaterThan(config.server.shutdown_timeout_ms);
});

test('one of several nodes runs like a single one, except for its names', () => {
  const withoutNames = (unit: string): string =>
    unit
      .replace(/^# .*\n/, '')
      .replaceAll('engram-%i', 'engram')
      .replace('Engram %i', 'Engram')
      .replace('%i.toml', 'engram.toml');
  expect(withoutNames(several)).toBe(withoutNames(one));
});

const systemd = spawnSync('systemd-analyze', ['--version']).status === 0;
test.runIf(systemd)('systemd accepts them', { meta: { skipReason: 'systemd-analyze is not installed' } }, () => {
  const scratch = mkdtempSync(join(tmpdir(), 'engram-units-'));
  try {
    // systemd-analyze wants a program that is installed.
    const files = Object.entries({ 'engram.service': one, 'engram@.service': several }).map(([name, unit]) => {
      writeFileSync(join(scratch, name), unit.replace('ExecStart=engram', `ExecStart=${process.execPath}`));
      return join(scratch, name);
    });
    const { status, stderr } = spawnSync('systemd-analyze', ['verify', ...files], { encoding: 'utf8' });
    // It also reports what is odd about other units of the machine.
    const complaints = stderr.split('\n').filter((line) => line.includes('engram'));
    expect({ status, complaints }).toEqual({ status: 0, complaints: [] });
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
});
