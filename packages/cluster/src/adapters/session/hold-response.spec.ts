import { setImmediate as turn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { holdResponse } from './hold-response.js';

function responding(more) {
  const sent = [];
  const socket = { _write: (text) => sent.push(text) };
  return { sent, socket, response: { req: { socket }, cork() {}, destroy: () => sent.push('reset'), ...more } };
}

test.each([
  ['is open', {}, '', 'body'],
  ['has claimed success', { headersSent: true }, '', 'reset,body'],
  ['has begun to leave', { headersSent: true, _headerSent: true }, '', 'body'],
  ['has ended', { writableEnded: true }, 'body', 'body'],
  ['is of HTTP/2', { cork: undefined }, 'body', 'body'],
  ['has no socket', { req: {} }, 'body', 'body'],
])('what is sent before and after a save fails, if the response %s', async (_, more, before, after) => {
  const [{ sent, socket, response }, save] = [responding(more), Promise.reject(new Error('full'))];
  holdResponse(response, save);
  socket._write('body');
  expect([sent.join(), await save.catch(turn).then(() => sent.join()), socket._writev]).toEqual([
    before,
    after,
    undefined,
  ]);
});

test('a socket is wrapped once, waits for all saves, and then writes at once', async () => {
  const [{ sent, socket, response }, ends] = [responding(), []];
  const hold = () => (holdResponse(response, new Promise((resolve) => ends.push(resolve))), socket._write);
  expect(hold()).toBe(hold());
  for (const expected of [0, 2]) {
    await turn(ends.shift()());
    socket._write('body');
    expect(sent).toHaveLength(expected);
  }
});
