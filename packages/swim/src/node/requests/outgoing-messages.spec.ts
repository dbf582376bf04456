import { setImmediate as turn } from 'node:timers/promises';
import { ManualClock } from '@engram/kernel';
import { expect, test } from 'vitest';
import { OutgoingMessages } from './outgoing-messages.js';

test('a message whose stream breaks makes room for the next one', async () => {
  const breaks = [];
  const request = () => new Promise((_, reject) => breaks.push(reject));
  const messages = new OutgoingMessages({ core: { options: { streamsMax: 1 } }, clock: new ManualClock(), request });
  for (const to of 'abc') messages.sendAlone(to, Uint8Array.of(1)).catch(() => {});
  expect(breaks).toHaveLength(1);
  breaks[0](new Error('reset'));
  await turn();
  expect(breaks).toHaveLength(2);
});

test('a signal ends the wait for a message that is on its way, and for one that waits for a stream', async () => {
  const request = () => new Promise(() => {});
  const messages = new OutgoingMessages({ core: { options: { streamsMax: 1 } }, clock: new ManualClock(), request });
  const stop = new AbortController();
  const ended = [];
  for (const to of 'ab') messages.sendAlone(to, Uint8Array.of(1), stop.signal).catch(() => ended.push(to));
  stop.abort();
  await turn();
  expect(ended.sort()).toEqual(['a', 'b']);
});
