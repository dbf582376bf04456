import { parseSpaceId, Random } from '@engram/kernel';
import { expect, test, vi } from 'vitest';
import { directCalls } from '../../../test/direct-calls.js';
import { pattern } from '../../../test/pattern-fixtures.js';
import { RecordTable } from '../../core/patterns/record-table.js';
import { PatternExchange } from './pattern-exchange.js';

const notes = parseSpaceId('notes');

/** Node `a` has a record, and has yet to begin its first round. */
function pair() {
  const network = directCalls({});
  const start = (id: string, bounds = {}) => {
    const records = new RecordTable({
      isForgotten: () => false,
      wallClockMs: () => 1,
      onChanged: (space) => exchange.changed(space),
      ...bounds,
    });
    const log = { info: vi.fn(), warn: vi.fn(), error: vi.fn() };
    const exchange: PatternExchange = new PatternExchange({
      driver: network.driverOf(id),
      records,
      roundMs: undefined,
      random: Random.fromSeed(id),
      clock: network.clock,
      log,
    });
    const write = (label: string) =>
      records.write(notes, id, { atMs: 1, digest: 1, patterns: [pattern(label, ['m'])] });
    return { exchange, log, write, label: () => records.get(notes)?.patterns(1)[0]!.label };
  };
  const a = start('a');
  a.write('tea');
  return { ...network, a, start };
}

test('a record reaches a new peer at once, a change with the next round, and a forget at once', async () => {
  const { a, start, calledAfter } = pair();
  const b = start('b');
  await calledAfter(0);
  expect(b.label()).toBe('tea');
  // The exchange is repeated until the roots are equal.
  for (let step = 0; step < 4; step++) await calledAfter(1_000);
  a.write('cake');
  expect([await calledAfter(499), b.label()]).toEqual([[], 'tea']);
  await calledAfter(501);
  expect(b.label()).toBe('cake');
  a.write('milk');
  a.exchange.tick(true);
  await calledAfter(0);
  a.exchange.tick(false);
  expect([b.label(), await calledAfter(0)]).toEqual(['milk', []]);
});

test('a node without records begins nothing, and neither does one that is cut off', async () => {
  const { a, start, state, calledAfter } = pair();
  start('b').exchange.tick(false);
  expect(a.exchange.isCutOff).toBe(false);
  state.isAlive = false;
  expect([await calledAfter(10_000), a.exchange.isCutOff]).toEqual([[], true]);
});

test('a record that a node cannot take is logged once', async () => {
  const { start, calledAfter } = pair();
  const b = start('b', { spacesMax: 0 });
  for (const ms of [0, 5_000]) await calledAfter(ms);
  expect(b.log.warn.mock.calls).toEqual([
    [{ peer: 'a', reason: expect.stringContaining('no room') }, 'rejected the patterns of another node'],
  ]);
});
