import { expect, test } from 'vitest';
import { anyVersion, packNumber } from './commands.js';
import { never, Rows } from './rows.js';
import { executeSequence, resultsOfSequence } from './sequences.js';

const kinds = {
  get: {},
  delete: {},
  set: { value: 'new' },
  unmet: { verb: 'set', value: 'new', ifVersion: 9 },
  increment: { value: packNumber(1) },
};

test.each([
  ['get get get', ['old', 'old', 'old'], 1],
  ['set get get', ['', 'new', 'new'], 0],
  ['get unmet get', ['old', '', 'old'], 1],
  ['get delete get set get', ['old', '', '', '', 'new'], 1],
  ['delete increment get', ['', packNumber(1), packNumber(1)], 0],
])('"%s" returns its values, of which the receipt has each unknown one once', (script, values, kept) => {
  const rows = new Rows();
  rows.set('k', { value: 'old', version: 1, expiresAt: never });
  const steps = script
    .split(' ')
    .map((verb) => ({ verb, key: 'k', ifVersion: anyVersion, ttlMs: never, ...kinds[verb] }));
  const receipt = executeSequence(steps, { rows, now: 0, version: 1, makeRoom: () => true });
  expect([
    resultsOfSequence(steps, receipt).map(({ value }) => value),
    receipt.value.split(/old|new/).length - 1,
  ]).toEqual([values, kept]);
});
