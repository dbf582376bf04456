import { expect, test } from 'vitest';
import { PeerClocks } from './peer-clocks.js';

// The ports are stand-ins, because a simulated machine cannot sleep.
test('readings from before a sleep do not outvote the right clock', async () => {
  let wallMs = 1e12;
  const driver = {
    answerCall() {},
    isAlive: () => true,
    map: () => ({ roster: [{ id: 'a' }, { id: 'b' }, { id: 'c' }] }),
  };
  const clocks = new PeerClocks({
    id: 'a',
    node: { driver },
    host: { clock: { now: () => 0, schedule: () => () => undefined }, wallClockMs: () => wallMs },
    streams: { to: () => ({ call: async () => ({ kind: 'answered', response: Buffer.from(`${wallMs}`) }) }) },
  });
  await clocks.refresh();
  wallMs += 3_600_000;
  expect(clocks.timeOfDay()).toBeUndefined();
  await clocks.refresh();
  expect(clocks.timeOfDay()).toEqual({ earliest: wallMs, latest: wallMs + 1 });
});
