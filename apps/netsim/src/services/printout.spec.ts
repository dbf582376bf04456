import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
import { simulateService } from '../index.js';
import { stopLingering } from './ambient/ambient.js';

afterAll(stopLingering);

/** Returns the lines that reach the console, without their times. */
async function printedBy(service, seeds) {
  const lines = [];
  for (const name of ['log', 'error']) {
    const spy = vi
      .spyOn(console, name)
      .mockImplementation((line) => lines.push(`${name} ${line.replace(/ [\d.]+ s,/, '')}`));
    onTestFinished(() => spy.mockRestore());
  }
  await simulateService(() => service, { seeds, nodes: 1, faults: [], durationMs: 1_000 }).catch(() =>
    lines.push('failed'),
  );
  return lines;
}

test('each seed prints its output once, on the stream that it was written to', async () => {
  function start() {
    console.log('%d%%s', 100);
    process.stderr.write('warm\n');
  }
  const ofSeed = (seed) => [
    `log seed ${seed}, n1: 100%s`,
    `error seed ${seed}, n1: warm`,
    `log seed ${seed}, test: checked`,
  ];
  expect(await printedBy({ start, invariant: () => console.log('checked') }, 2)).toEqual([1, 2].flatMap(ofSeed));
});

test('a seed that fails prints once too, although it is repeated', async () => {
  const service = { start: () => console.log('up'), workload: () => Promise.reject(new Error('bug')), invariant() {} };
  expect(await printedBy(service, [7])).toEqual(['log seed 7, n1: up', 'failed']);
});

test('the output of a run is bounded', async () => {
  const start = () => Array.from({ length: 6 }, () => console.log('x'.repeat(2 ** 20)));
  const lines = await printedBy({ start, invariant() {} }, 1);
  expect([lines.length, lines.at(-1)]).toEqual([5, 'error seed 1: 2 further lines of output are left out.']);
});
