import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { HttpLink } from './http-link.js';

const message = Uint8Array.of(1);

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
    expect(names.filter((_, at) => reached[at])).toEqual([name]);
  }
});

test.each(['café', '50% a/b', 'a\tb', '\xa0', ''])('the name %j is sent as released peers expect it', async (name) => {
  const peer = createServer(({ headers }, response) =>
    response.writeHead(headers['x-gossip-map'] === name ? 200 : 409).end(),
  );
  onTestFinished(() => void peer.close());
  await once(peer.listen(0, '127.0.0.1'), 'listening');
  const link = await linkOf(name);
  expect(await link.send(`127.0.0.1:${(peer.address() as AddressInfo).port}`, message)).toBe(true);
});
