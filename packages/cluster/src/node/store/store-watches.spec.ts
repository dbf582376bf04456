import { expect, test } from 'vitest';
import { failure, recordedLog, SteppedClock } from '../../../test/stand-ins.js';
import { StoreWatches } from './store-watches.js';

function watching() {
  const [clock, log, open, primaries] = [new SteppedClock(), recordedLog(), [], {}];
  const call = (_partition, { verb }) => new Promise((resolve) => open.push({ verb, resolve }));
  const watches = new StoreWatches({ host: { clock }, log, primaries }, { call });
  /** Answers the latest call, and returns those that are open then. */
  const answer = async (response) => {
    open.pop().resolve(response);
    await clock.pass(200);
    return open.map(({ verb }) => verb).join();
  };
  return { clock, log, primaries, answer, add: (report, key = 'k') => watches.add(0, key, report) };
}

test('the watches of a key share one poll, and each gets each version once', async () => {
  const { add, answer } = watching();
  const seen = [];
  const [endA, endB] = ['a', 'b'].map((name) => add(({ version }) => seen.push(name + version)));
  expect([await answer({ version: 1 }), seen.join()]).toEqual(['await-change,get', 'a1']);
  expect(await answer({ version: 1 })).toBe('await-change');
  expect(await answer({ outcome: 'unmet' })).toBe('await-change');
  expect(await answer({ outcome: 'done' })).toBe('get');
  endA();
  await answer({ version: 2 });
  endB();
  expect([await answer({ outcome: 'unmet' }), seen.join()]).toEqual(['', 'a1,b1,b2']);
});

test.each([
  ['unavailable', 0],
  ['unauthenticated', 1],
])('a watch outlasts %s with %i warnings, and a listener that throws', async (code, warnings) => {
  const { add, answer, log, primaries } = watching();
  add(() => failure('internal'));
  expect([await answer(failure(code)), await answer(failure(code))]).toEqual(['get', 'get']);
  expect([await answer({ version: 1 }), log.lines.length]).toEqual(['await-change', warnings + 1]);
  primaries.isClosing = true;
  expect(await answer({ outcome: 'done' })).toBe('');
});

test('a process watches a thousand keys, and an ended watch frees its place', async () => {
  const { add, answer } = watching();
  const ends = Array.from({ length: 1_000 }, (_, at) => add(() => {}, `${at}`));
  add(() => {}, '0');
  expect(() => add(() => {})).toThrow('at most 1000');
  ends.at(-1)();
  await answer({ version: 1 });
  expect(() => add(() => {})).not.toThrow();
});
