import { ManualClock } from '@engram/kernel';
import { createHost } from '@engram/kernel/internal/node';
import { Server } from 'socket.io';
import { expect, test } from 'vitest';
import { socketIoAdapter } from './socket-io.js';
import { encodeBatch } from './socket-io/batch.js';
import { encodeNotice } from './socket-io/notices.js';

/** A server that opens at 0 ms. Its clients stand in for sockets, so that they connect on the manual clock. */
function hearNotice(connectAtMs, atMs, notice) {
  const [clock, events] = [new ManualClock(), []];
  let handler;
  const bus = {
    name: 'a',
    host: createHost({ clock, backgroundClock: clock }, { random: () => 0 }),
    members: { reachable: [], get: () => true },
    on: () => () => {},
    handle: (given) => ((handler = given), () => {}),
  };
  const io = new Server({ adapter: socketIoAdapter(bus, { onError: ({ code }) => events.push(code) }) });
  let passedMs = 0;
  for (const ms of connectAtMs) {
    clock.advance(ms - passedMs);
    passedMs = ms;
    io.sockets.sockets.set(`${ms}`, { conn: { close: () => events.push(ms) } });
    io.sockets.adapter.addAll(`${ms}`, new Set(['own']));
  }
  clock.advance(atMs - passedMs);
  for (const id of io.sockets.sockets.keys()) io.sockets.adapter.addAll(id, new Set(['later']));
  handler(encodeBatch({ sender: 1, number: 1, bytes: encodeNotice(notice) }), { from: 'b' });
  return events;
}

const met = { kind: 'met', emittedMsAgo: 500 };

test.each([
  ['a new server closes only the clients that have missed a line', [100, 600], 1_000, met, [100, 'unavailable']],
  ['a new server without such a client has lost nothing', [600], 1_000, met, []],
  ['an older server reports what it has missed itself', [19_600], 20_000, met, ['unavailable']],
  ['a gap closes all clients', [100, 600], 1_000, { kind: 'gap' }, [100, 600, 'unavailable']],
  ['a gap is reported without any client', [], 1_000, { kind: 'gap' }, ['unavailable']],
])('%s', (_, connectAtMs, atMs, notice, expected) => {
  expect(hearNotice(connectAtMs, atMs, notice)).toEqual(expected);
});
