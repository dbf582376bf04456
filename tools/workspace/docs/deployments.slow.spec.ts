import { spawnSync } from 'node:child_process';
import { join, resolve } from 'node:path';
import { describe, expect, test } from 'vitest';
import { namesIn } from '../checkout.mjs';

const root = resolve(import.meta.dirname, '../../..');
const prometheus = join(root, 'deployments/prometheus');

describe('the alerts', () => {
  const tests = namesIn(join(prometheus, 'tests')).map((name) => join(prometheus, 'tests', name));

  const hasPromtool = spawnSync('promtool', ['--version']).status === 0;
  test.runIf(hasPromtool).each([
    ['are valid for Prometheus', ['check', 'config', join(prometheus, 'prometheus.yml')]],
    ['fire, and clear when the cause is gone', ['test', 'rules', ...tests]],
  ])('%s', { meta: { skipReason: 'promtool is not installed' } }, (_what, command) => {
    // Most of its CPU time would go into collecting garbage.
    const env = { ...process.env, GOGC: '400', GOMAXPROCS: '1' };
    const { status, stdout, stderr } = spawnSync('promtool', command, { encoding: 'utf8', env });
    expect({ status, output: stdout + stderr }).toMatchObject({ status: 0 });
  });
});
