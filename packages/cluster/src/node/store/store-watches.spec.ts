import { expect, test } from 'vitest';
import { failure, recordedLog, SteppedClock } from '../../../test/stand-ins.js';
import { resultOf } from '../../core/store/commands.js';
import { never } from '../../core/store/rows.js';
import { ChangeWaits } from './change-waits.js';
import { StoreWatches } from './store-watches.js';

/** Watches at the polls of a primary. */
function watching(primary = {}) {
  const [clock, log, primaries, rows, seen] = [new SteppedClock(), recordedLog(), {}, new Map(), []];
  const counts = { reads: 0, openPolls: 0 };
  clock.soon = (run) => void setImmediate(run);
  const rowOf = (key) => resultOf('done', rows.get(key)?.expiresAt > clock.ms ? rows.get(key) : undefined);
  const waits = new ChangeWaits({ clock, isClosing: () => false, now: () => clock.ms, rowOf });
  async function call(_partition, request) {
    if (primary.error) return failure(primary.error);
    if (request.verb === 'get') return (counts.reads++, rowOf(request.key));
    counts.openPolls++;
    return waits.serve(request).finally(() => counts.openPolls--);
  }
  const watches = new StoreWatches({ host: { clock }, log, primaries }, { call });
  const pass = (ms) => clock.pass(ms).then(() => clock.pass());
  const set = (key, version, expiresAt = never) => (rows.set(key, { version, expiresAt }), waits.wake(key), pass());
  const add = (key, report = ({ version }) => seen.push(key + version)) => watches.add(0, key, report);
  return { pass, log, primaries, counts, seen, set, add };
}

test('each watch gets each version once, and an expiry', async () => {
  const { pass, add, set, seen, counts } = watching();
  const ends = ['a', 'a', 'b'].map((key) => add(key));
  await pass(10_000);
  expect([seen.splice(0).sort(), counts.openPolls]).toEqual([['a0', 'a0', 'b0'], 1]);
  await set('a', 1);
  ends[0]();
  await Promise.all([set('a', 2), set('b', 3, 10_500)]);
  await pass(500);
  for (const end of ends) end();
  await pass(10_000);
  expect([seen.join(), counts.openPolls]).toEqual(['a1,a1,a2,b3,b0', 0]);
});

test('300 keys share three polls, a change costs one read, and short watches leave no poll behind', async () => {
  const { pass, add, set, seen, counts } = watching();
  for (let at = 0; at < 300; at++) add(`${at}:`);
  for (const key of 'abc') await Promise.all([add(key), pass()]).then(([end]) => end());
  await set('200:', 7);
  expect([seen.at(-1), counts]).toEqual(['200:7', { reads: 304, openPolls: 3 }]);
});

test.each([
  ['unavailable', 0],
  ['unauthenticated', 1],
])('a watch outlasts %s with %i warnings, and a listener that throws', async (error, warnings) => {
  const primary = { error };
  const { add, pass, log, primaries, counts } = watching(primary);
  add('a', () => failure('internal'));
  for (primary.error of [error, undefined, error, undefined]) await pass(10_000);
  expect([counts.openPolls, log.lines.length]).toEqual([1, warnings + 1]);
  primaries.isClosing = true;
  await pass(10_000);
  expect(counts.openPolls).toBe(0);
});

test('the watched keys are bounded, and an ended watch frees its place at once', () => {
  const { add, primaries } = watching();
  const keys = [...'abcdefg'].map((letter) => letter.repeat(1024 * 1024));
  const [end] = keys.slice(1).map((key) => add(key));
  add(keys[2]);
  expect(() => add('h')).toThrow('at most 50000');
  end();
  end();
  add(keys[0]);
  expect(() => add(keys[1])).toThrow('at most');
  primaries.isClosing = true;
});
