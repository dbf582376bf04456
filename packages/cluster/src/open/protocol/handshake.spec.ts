import { EventEmitter } from 'node:events';
import { expect, test } from 'vitest';
import { greetClient, greetNode } from './handshake.js';

const streamOf = () =>
  Object.assign(new EventEmitter(), {
    write(bytes) {
      this.written = bytes;
    },
  });
const feed = (stream, bytes) => Buffer.from(bytes, 'latin1').forEach((byte) => stream.emit('data', Buffer.of(byte)));
const secretsOf = (letters) => ({
  keys: [...letters].map((letter) => Buffer.alloc(32, letter).toString('base64')),
  encrypt: (_stream, psk) => psk.toString('hex'),
});

test.each([
  ['a', 'a', /^\w{64}$/],
  ['abcd', 'xd', /^\w{64}$/],
  ['ab', 'ba', /^\w{64}$/],
  ['ab', 'c', /another key/],
])(
  'a client with the keys %s and a node with %s come to the same end, byte by byte',
  async (ofClient, ofNode, expected) => {
    const [client, node] = [streamOf(), streamOf()];
    const ends = [greetNode(client, secretsOf(ofClient)), greetClient(node, Buffer.of(), secretsOf(ofNode))];
    feed(node, client.written);
    feed(client, Buffer.concat([Buffer.alloc(16), node.written]));
    const [first, second] = await Promise.all(ends.map((end) => end.catch(({ message }) => message)));
    expect([first, second]).toEqual([expect.stringMatching(expected), first]);
  },
);

test.each([
  ['x'.repeat(24), 'nothing', 'serves no clients'],
  ['x', 'close', 'serves no clients'],
  ['', 'close', 'without a greeting'],
  ['', 'error', 'reset'],
  ['\x82ENGRAM\n\x02\0', 'nothing', 'protocol version 2'],
])('a client that gets %j and then %s says why', async (bytes, event, words) => {
  const stream = streamOf();
  const greeting = greetNode(stream, undefined);
  feed(stream, bytes);
  stream.emit(event, new Error('reset'));
  await expect(greeting).rejects.toThrow(words);
});

test.each(['\x82X', '\x82ENGRAM\n'.padEnd(42)])('a node refuses %j', async (bytes) => {
  await expect(greetClient(streamOf(), Buffer.from(bytes, 'latin1'), undefined)).rejects.toThrow('no handshake');
});
