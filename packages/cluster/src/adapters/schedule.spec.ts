import { expect, onTestFinished, test, vi } from 'vitest';
import { failure, hostOn, SteppedClock } from '../../test/stand-ins.js';
import { schedule } from './schedule.js';

/** Follows a schedule of every second from 10.5 s to 12.5 s. A fault replaces the first call of its name. */
async function following({ pattern = '* * * * * *', ...faults }) {
  const [clock, events] = [new SteppedClock(), []];
  let entry;
  clock.advance(10_500);
  const faulty =
    (name, usual) =>
    async (...args) => {
      const fault = await faults[name];
      delete faults[name];
      return fault ? fault(() => void running.stop()) : usual(...args);
    };
  const node = {
    busOf() {},
    host: hostOn(clock),
    timeOfDay: faulty('time', () => clock.ms),
    store: () => ({ getEntry: async () => entry, set: faulty('claim', (_name, value) => (entry = { value })) }),
    lead: faulty('lead', (_name, work, { signal }) => work({ signal })),
  };
  const job = faulty('job', ({ tick }) => events.push(`${+tick} at ${clock.ms}`));
  const running = schedule(node, 'job', pattern, job, {
    timeZone: 'UTC',
    leaseMs: 500,
    onError: ({ code }) => events.push(code),
  });
  await clock.pass(2_000, 100);
  await running.stop();
  return events.join();
}

test.each([
  ['nothing fails', {}, '11000 at 11100,12000 at 12100'],
  ['the job throws', { job: () => failure('internal') }, 'internal,12000 at 12100'],
  ['a claim is lost', { claim: () => false }, '11000 at 11100,12000 at 12100'],
  ['a claim fails', { claim: () => failure('disk_full') }, 'disk_full,11000 at 12100,12000 at 12100'],
  ['it fails during a stop', { claim: (stop) => (stop(), failure('disk_full')) }, ''],
  [
    'it is in doubt then',
    { claim: (stop) => (stop(), failure('unavailable', { indeterminate: true })) },
    'unavailable',
  ],
  ['leading fails', { lead: () => failure('overloaded') }, 'overloaded'],
  ['leading ends with a stop', { lead: (stop) => (stop(), failure('shutting_down')) }, ''],
])('the runs and errors of a schedule if %s', async (_, faults, expected) => {
  expect(await following(faults)).toBe(expected);
});

test.each([
  [7, 'no list'],
  ['2100-01-01T00:00:00', 'no list'],
  ['0 0 30 2 *', 'no day'],
])('the pattern %j is refused', async (pattern, words) => {
  await expect(following({ pattern })).rejects.toThrow(words);
});

test('without onError, an error goes to the console', async () => {
  const [clock, printed] = [new SteppedClock(), vi.spyOn(console, 'error').mockImplementation(() => {})];
  onTestFinished(() => printed.mockRestore());
  const node = { busOf() {}, store() {}, host: hostOn(clock), lead: () => failure('overloaded') };
  // A schedule that has failed frees its name.
  for (const _ of [1, 2]) await clock.pass(void schedule(node, 'job', '@daily', () => {}));
  expect(printed).toHaveBeenCalledTimes(2);
});

test('the reason for a lost lead is not reported as a claim in doubt', async () => {
  const [clock, turn, onError] = [new SteppedClock(), new AbortController(), vi.fn()];
  const getEntry = vi.fn(() => new Promise(() => {}));
  const node = {
    busOf() {},
    host: hostOn(clock),
    store: () => ({ getEntry }),
    lead: (_name, work) => work({ signal: turn.signal }),
  };
  const running = schedule(node, 'job', '@daily', () => {}, { onError });
  await clock.pass();
  await failure('unavailable', { indeterminate: true }).catch((reason) => turn.abort(reason));
  await clock.pass();
  await running.stop();
  expect(getEntry).toHaveBeenCalledOnce();
  expect(onError).not.toHaveBeenCalled();
});

test('a signal ends the wait of stop for a run, and the name of a signal of the process is no option', async () => {
  const run = Promise.withResolvers();
  const node = { busOf() {}, host: hostOn(new SteppedClock()), store: () => ({}), lead: () => run.promise };
  const running = schedule(node, 'job', '* * * * *', () => {});
  const controller = new AbortController();
  const stopping = running.stop({ signal: controller.signal });
  controller.abort(new Error('enough'));
  await expect(stopping).rejects.toThrow('enough');
  run.resolve();
  await expect(running.stop('SIGTERM')).resolves.toBeUndefined();
});
