import { expect, test } from 'vitest';
import { failure, SteppedClock } from '../../../test/stand-ins.js';
import { Attempts } from './attempts.js';
import { requestOf } from './store-caller.js';

const value = 'x'.repeat(4 * 2 ** 20);

test.each([
  ['get get', 'a:90', ''],
  ['get get answer', 'a:90 a:90', 'done'],
  ['get get fail', 'a:90 a:90', 'disk_full'],
  ['get await-change', 'a:90 a:90', ''],
  ['get get late answer', 'a:90', 'done deadline_exceeded'],
  ['get get b answer', 'a:90', 'done deadline_exceeded'],
  ['get b get a get', 'a:90 b:90', ''],
  ['get changed answer', 'a:90', 'unavailable?'],
  ['get changed fail', 'a:90', 'unavailable?'],
  ['tally changed answer', 'a:90', 'done'],
  ['late get', '', 'deadline_exceeded'],
])('with calls that each fill a window, "%s" sends "%s" and ends with "%s"', async (script, ...expected) => {
  const [clock, sent, open, ends] = [new SteppedClock(), [], [], []];
  let primary = 'a';
  const send = (to, _partition, _command, ms) =>
    new Promise((resolve) => (sent.push(`${to}:${ms}`), open.push(resolve)));
  const attempts = new Attempts({
    host: { clock },
    partitions: 1,
    primaries: { nodes: [], primaryOf: () => primary, send },
  });
  const make = (verb) =>
    attempts.make({
      partition: 0,
      command: requestOf(verb, 'k', value),
      endsAtMs: 100,
      resolve: () => ends.push('done'),
      reject: ({ code, details }) => ends.push(code + (details.indeterminate ? '?' : '')),
    });
  const steps = {
    answer: () => open.shift()(),
    fail: () => open.shift()(failure('disk_full')),
    late: () => clock.advance(90),
    changed: () => attempts.primaryChanged(0),
    a: () => (primary = 'a'),
    b: () => (primary = 'b'),
  };
  clock.advance(10);
  for (const step of script.split(' ')) {
    (steps[step] ?? make)(step);
    await clock.pass();
  }
  expect([sent.join(' '), ends.join(' ')]).toEqual(expected);
});
