import { setImmediate as turn } from 'node:timers/promises';
import { EngramError } from '@engram/kernel';
import { expect, test } from 'vitest';
import { FeedTunnels } from './feed-tunnels.js';

const why = new EngramError('unavailable', 'over');

/** A client of node `a` has a feed to the broker on `b`. */
async function tunnel() {
  const [heard, nodes, ends] = [[], {}, {}];
  const endOf = (name) => ({
    push: (body) => heard.push(`${name} gets ${body[0]}`),
    end: ({ message }) => heard.push(`${name} ends: ${message}`),
  });
  const call = async (peer, request) => (heard.push(`call ${peer}`), nodes[peer].receive(request));
  const openAtBroker = (client) => ((ends.toClient = client), endOf('broker'));
  const start = (self) => (nodes[self] = new FeedTunnels({ self, firstNumber: 1, call, openAtBroker }));
  start('b');
  ends.toBroker = start('a').open('b', endOf('client'));
  const news = () => turn().then(() => heard.splice(0));
  expect(await news()).toEqual(['call b']);
  return { ...ends, nodes, start, news };
}

test('messages keep their order in both directions, and share a request of up to 256 KiB', async () => {
  const { toBroker, toClient, news } = await tunnel();
  for (const body of [Buffer.of(1), Buffer.alloc(256 * 1024, 2), Buffer.of(3)]) toBroker.push(body);
  expect(await news()).toEqual(['call b', 'broker gets 1', 'broker gets 2', 'call b', 'broker gets 3']);
  toClient.push(Buffer.of(4));
  toClient.end(why);
  expect(await news()).toEqual(['call a', 'client gets 4', 'client ends: over']);
  toBroker.end(why);
  expect(await news()).toEqual([]);
});

test('a node that stops ends its feeds at both ends', async () => {
  const { nodes, news } = await tunnel();
  nodes.a.endAll(why);
  expect(await news()).toEqual(['client ends: over', 'call b', 'broker ends: over']);
});

test('a feed ends when the other node no longer knows it', async () => {
  const { toBroker, start, news } = await tunnel();
  start('b');
  toBroker.push(Buffer.of(1));
  expect(await news()).toEqual(['call b', expect.stringMatching(/^client ends: .*was lost/)]);
});
