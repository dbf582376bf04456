import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { ManualClock } from '@engram/kernel';
import { expect, onTestFinished, test } from 'vitest';
import { packed } from '../core/gossip-messages.js';
import { HttpLink } from './http-link.js';

const message = Uint8Array.of(0x90);

async function linkOf(name: string): Promise<HttpLink> {
  const link = await HttpLink.open(name, {});
  onTestFinished(() => link.close());
  link.start({ received: () => {}, maySend: () => true, peersChanged: () => {}, refused: () => {} });
  return link;
}

test('maps of any name reach those of the same name, and no others', async () => {
  const names = ['旗', '%E6%97%97', 'a', ' a', 'a\t', 'a\n', 'café', '\ud800', '\ud801', ''];
  const links = await Promise.all(names.map(linkOf));
  for (const name of names) {
    const sender = await linkOf(name);
    const reached = await Promise.all(links.map(({ address }) => sender.send(address, message)));
    expect(names.filter((_, at) => reached[at] === 'delivered')).toEqual([name]);
  }
});

test.each(['café', '50% a/b', 'a\tb', '\xa0', ''])('the name %j is sent as released peers expect it', async (name) => {
  const peer = createServer(({ headers }, response) =>
    response.writeHead(headers['x-gossip-map'] === name ? 200 : 409).end(),
  );
  onTestFinished(() => void peer.close());
  await once(peer.listen(0, '127.0.0.1'), 'listening');
  const link = await linkOf(name);
  expect(await link.send(`127.0.0.1:${(peer.address() as AddressInfo).port}`, message)).toBe('delivered');
});

test('the addresses of a name become peers when it gets several, and stay while it fails', async () => {
  const clock = new ManualClock();
  const answers = [['127.0.0.1', '::1'], ['127.0.0.2', '127.0.0.1'], undefined, ['127.0.0.2', '127.0.0.3']];
  const lookup = async () => answers.shift() ?? Promise.reject(new Error('no answer'));
  const link = await HttpLink.open('map', { peers: ['api:1'] }, clock, lookup);
  onTestFinished(() => link.close());
  const lists: string[] = [];
  link.start({
    received() {},
    maySend: () => true,
    peersChanged: ({ peers }) => lists.push(peers.join()),
    refused() {},
  });
  for (let round = 0; round < 3; round++) {
    clock.advance(10_000);
    await new Promise(setImmediate);
  }
  expect(lists).toEqual(['api:1', 'api:1,127.0.0.1:1,127.0.0.2:1', 'api:1,127.0.0.2:1,127.0.0.3:1']);
});

test('a connection is replaced after ten seconds, so that a balanced address can lead elsewhere', async () => {
  let connections = 0;
  const peer = createServer((_request, response) => response.end()).on('connection', () => connections++);
  onTestFinished(() => void peer.close());
  await once(peer.listen(0, '127.0.0.1'), 'listening');
  const clock = new ManualClock();
  const link = await HttpLink.open('map', {}, clock);
  onTestFinished(() => link.close());
  link.start({ received() {}, maySend: () => true, peersChanged() {}, refused() {} });
  for (let sent = 0; sent < 4; sent++) {
    expect(await link.send(`127.0.0.1:${(peer.address() as AddressInfo).port}`, message)).toBe('delivered');
    await new Promise(setImmediate);
    clock.advance(5_000);
  }
  expect(connections).toBe(2);
});

test('later messages go over an upgraded connection, however large they are, and get their replies', async () => {
  let requests = 0;
  const count = () => requests++;
  subscribe('http.server.request.start', count);
  onTestFinished(() => void unsubscribe('http.server.request.start', count));
  const [echo, sender] = [await linkOf('map'), await linkOf('map')];
  const replies: Uint8Array[] = [];
  const listener = { maySend: () => true, peersChanged() {}, refused() {} };
  echo.start({ ...listener, received: (from, bytes) => void echo.send(from, bytes) });
  sender.start({ ...listener, received: (_from, bytes) => void replies.push(bytes) });
  for (let before = -1; before < requests; await sender.send(echo.address, message)) before = requests;

  const sent = Array.from({ length: 40 }, (_, at) => packed([Buffer.alloc(at % 20 === 1 ? 300_000 : 3, at)]));
  const before = requests;
  replies.length = 0;
  await Promise.all(sent.map((bytes) => sender.send(echo.address, bytes)));
  expect(Buffer.concat(replies).equals(Buffer.concat(sent))).toBe(true);
  expect(requests).toBe(before);
});

test('a message that no process accepts is told from one that gets no response, or a part of one', async () => {
  const beginnings = ['', 'HTTP/1.1 2', 'HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n'];
  const peer = createServer(({ socket }) => socket.end(beginnings.shift()));
  await once(peer.listen(0, '127.0.0.1'), 'listening');
  const address = `127.0.0.1:${(peer.address() as AddressInfo).port}`;
  const link = await linkOf('map');
  for (const outcome of ['dropped', 'unanswered', 'unanswered'])
    expect(await link.send(address, message)).toBe(outcome);
  await once(peer.close(), 'close');
  expect(await link.send(address, message)).toBe('absent');
});
