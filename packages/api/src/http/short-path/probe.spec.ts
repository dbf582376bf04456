import { createServer } from 'node:http';
import { expect, test } from 'vitest';
import { faultOfShortPath } from './probe.js';

test('this version of Node.js allows the short path', async () => {
  expect(await faultOfShortPath()).toBeUndefined();
});

test.each([
  ['hides its parser', (socket) => (socket.parser = null), /does not pass requests on/],
  [
    'keeps the response in progress elsewhere',
    (socket) => Object.defineProperty(socket, '_httpMessage', { get: () => null, set: () => undefined }),
    /for idle/,
  ],
  ['drops a request that it is given late', ({ parser }) => (parser.onIncoming = () => 0), /take a request back/],
])('a node:http that %s does not', async (_what, change, fault) => {
  expect(await faultOfShortPath(createServer().on('connection', change))).toMatch(fault);
});
