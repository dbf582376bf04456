import { RequestStreams } from '@engram/cluster/internal/node';
import { ManualClock } from '@engram/kernel';
import { expect, onTestFinished, test, vi } from 'vitest';
import { TimeExchange } from './time-exchange.js';

test.each([
  [4_000, [{ offsetMs: 8_900, isSteady: true }]],
  [4_001, undefined],
])('the time in a response that takes %i ms counts from the request, unless it is late', async (ms, expected) => {
  const [clock, response, join] = [new ManualClock(), Buffer.alloc(9, 1), vi.fn()];
  response.writeDoubleLE(9_000);
  const call = async () => (clock.advance(ms), { kind: 'answered', response });
  const streams = vi.spyOn(RequestStreams.prototype, 'to').mockReturnValue({ call });
  const driver = {
    answerCall() {},
    card: { id: 'a' },
    isAlive: () => true,
    links: {},
    map: () => ({ roster: [{ id: 'b' }] }),
  };
  const exchange = new TimeExchange(driver, { join, compare() {}, compareIfJumped() {} }, clock);
  onTestFinished(() => (streams.mockRestore(), exchange.close()));
  clock.advance(100);
  expect(await join.mock.calls[0][0]()).toEqual(expected);
});

test.each([
  ['has no other node', ['a'], []],
  ['is cut off', ['a', 'b', 'c'], undefined],
])('a node is its own majority only if it is alone: one that %s', async (_, ids, expected) => {
  const join = vi.fn();
  const roster = ids.map((id) => ({ id }));
  const driver = { answerCall() {}, card: { id: 'a' }, isAlive: () => false, links: {}, map: () => ({ roster }) };
  const exchange = new TimeExchange(driver, { join, compare() {}, compareIfJumped() {} }, new ManualClock());
  onTestFinished(() => exchange.close());
  expect(await join.mock.calls[0][0]()).toEqual(expected);
});
