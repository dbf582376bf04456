import { ManualClock } from '@engram/kernel';
import { expect, test } from 'vitest';
import { ControlLink } from './control-link.js';

test('a link drops messages after a failed call, and calls at once when the peer is back', () => {
  const calls = [];
  // Stands in for a stream that never opens.
  const stream = { open: false, send: () => 'sent', stats: () => ({ framesSent: 0, framesDropped: 0 }) };
  const link = new ControlLink({
    peer: 'b',
    dialer: {
      canCall: () => true,
      routeTo: () => 'b:1',
      call: (_peer, _options, events) => (calls.push(events), stream),
    },
    timings: { backoffMs: 100, backoffMaxMs: 1_000 },
    random: () => 0.5,
    clock: new ManualClock(),
  });
  const send = () => (link.send(Uint8Array.of(1)), link.stats());
  send();
  calls[0].closed({ by: 'failure', reason: 'ECONNRESET' });
  expect(send()).toMatchObject({ state: 'waiting', failures: 1, framesDropped: 1 });
  link.isBack();
  expect(send()).toMatchObject({ state: 'connecting', failures: 0, framesDropped: 1 });
});
