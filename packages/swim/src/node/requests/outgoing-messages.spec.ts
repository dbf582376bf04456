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
