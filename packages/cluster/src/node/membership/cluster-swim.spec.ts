import { setImmediate as turn } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { failure, hostOn, SteppedClock, tracked } from '../../../test/stand-ins.js';
import { clusterSwim } from './cluster-swim.js';

test('a refused request and a query end only in the next turn of the event loop', async () => {
  const clock = new SteppedClock();
  const swim = clusterSwim({ request: () => failure('overloaded'), query: async () => 'replies' }, hostOn(clock));
  const calls = [swim.request(), swim.query()].map(tracked);
  await turn();
  expect(calls).toEqual([{ state: 'open' }, { state: 'open' }]);
  await clock.pass();
  expect(calls).toEqual([{ state: 'overloaded' }, { state: 'replies' }]);
});

test('an application hears every event but the messages of the node', () => {
  const [on, listener] = [vi.fn(), () => {}];
  const swim = clusterSwim({ on }, hostOn(new SteppedClock()));
  swim.on('change', listener);
  expect(() => swim.on('message', listener)).toThrow('belong to the cluster node');
  expect(on.mock.calls).toEqual([['change', listener]]);
});

test('a signal ends the wait of joined', async () => {
  const swim = clusterSwim({}, hostOn(new SteppedClock()), () => new Promise(() => {}));
  const controller = new AbortController();
  const joined = swim.joined({ signal: controller.signal });
  controller.abort('no longer needed');
  await expect(joined).rejects.toBe('no longer needed');
});
