import * as fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { run, runDirectly } from './runner.js';

const isShort = (items) => items.length < 4;

test.each([
  ['a property that holds', () => true, 7],
  ['one that fails', isShort, -7],
  ['one that skips some cases', (items) => (fc.pre(isShort(items)), true), 7],
  ['one that skips all', () => fc.pre(false), 7, { maxSkipsPerRun: 1 }],
  ['a global seed without shrinking', isShort, undefined, { seed: 9, endOnFailure: true }],
])('the runner for fast-check 5 tries the same cases as fast-check 4: %s', (_, holds, seed, settings = {}) => {
  const before = fc.readConfigureGlobal();
  onTestFinished(() => fc.configureGlobal(before));
  fc.configureGlobal({ ...before, ...settings });
  const [ours, theirs] = [runDirectly, run].map((runner) => {
    const tried = [];
    return { tried, seed: runner(fc.array(fc.integer()), (one) => (tried.push(one), holds(one)), 120, seed) };
  });
  expect(ours).toEqual(theirs);
});
