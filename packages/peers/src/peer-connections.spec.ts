import { once } from 'node:events';
import { createServer } from 'node:net';
import { afterEach, describe, expect, test, vi } from 'vitest';
import {
  connectTo,
  frame,
  identity,
  listening,
  Recorder,
  refusalOf,
  startPeer,
  type PeerLoopback,
} from '../test/peers.js';
import { peerProtocolVersion } from './peer-identity.js';
import { callPeer, PeerKeys } from './index.js';

const open: { close(): unknown }[] = [];
afterEach(() => open.splice(0).forEach((opened) => opened.close()));

async function peer(...args: Parameters<typeof startPeer>): Promise<PeerLoopback> {
  const started = await startPeer(...args);
  open.push(started);
  return started;
}

test('two nodes of a cluster identify each other and exchange frames both ways', async () => {
  const n2 = await peer();
  const accepting = n2.accepted();
  const { stream, events } = n2.call(identity('n1'), 'n2');

  stream.send(Buffer.from('before it is open'));
  await events.opened_.promise;
  const accepted = await accepting;
  accepted.stream.send(Buffer.from('an answer'));

  expect(accepted.peer).toBe('n1');
  expect((await accepted.events.frames(1)).map(String)).toEqual(['before it is open']);
  expect((await events.frames(1)).map(String)).toEqual(['an answer']);
});

test.each([
  ['another cluster', { clusterId: 'green' }, ['blue', 'green']],
  ['no cluster', { clusterId: '' }, ['blue', 'empty']],
  ['another protocol version', { protocol: 1 }, [`speaks ${peerProtocolVersion}`, 'one 1']],
  ['a node id that is none', { nodeId: '../etc' }, ['../etc']],
  ['no node id', { nodeId: '' }, ['its id is empty']],
  ['the id of the node that is called', { nodeId: 'n2' }, ['reached n2', 'advertises']],
  ['an unknown channel', { channel: 'gossip' }, ['"gossip"']],
])(
  'a caller of %s is refused before a frame of it is handled, with both sides named',
  async (_name, changes, named) => {
    const refused: string[] = [];
    const n2 = await peer({ onRefused: (error) => refused.push(error.code) });

    const error = await refusalOf(n2.address, changes, [frame('x')]);

    expect(error?.code).toBe('invalid_argument');
    for (const text of named) expect(error?.message).toContain(text);
    expect(refused).toEqual(['invalid_argument']);
    expect(n2.streams).toEqual([]);
  },
);

test.each([
  ['frames', frame('x')],
  ['another protocol', Buffer.from('GET / HTTP/1.1\r\n\r\n')],
  ['an empty frame', Buffer.alloc(4)],
  ['an empty signal', Buffer.from([0x80, 0, 0, 0])],
  ['a length of 2 GiB', Buffer.from([0xff, 0xff, 0xff, 0xff])],
  ['a signal that is none', Buffer.from([0x80, 0, 0, 2, 0x0a, 0xff])],
])('a connection that begins with %s is closed at once', async (_name, bytes) => {
  const refused: string[] = [];
  const n2 = await peer({ onRefused: (error) => refused.push(error.code) });
  const socket = connectTo(n2.address);
  socket.on('error', () => undefined);
  socket.write(bytes);
  socket.resume();

  await once(socket, 'close');

  expect(refused).toHaveLength(1);
  expect(n2.streams).toEqual([]);
});

test('a node that belongs to no cluster refuses calls with a retryable error', async () => {
  const n2 = await peer({ self: () => undefined });

  const error = await refusalOf(n2.address, {});

  expect(error).toMatchObject({ code: 'not_ready', retryable: true });
});

test('an error that accept throws reaches the caller without its text', async () => {
  const n2 = await peer({
    accept: () => {
      throw new TypeError('secret');
    },
  });

  const error = await refusalOf(n2.address, {});

  expect(error?.code).toBe('internal');
  expect(error?.message).not.toContain('secret');
});

test('another node at the address is refused, and receives no frame', async () => {
  const n2 = await peer();
  const accepting = n2.accepted();
  const { stream, events } = n2.call(identity('n1'), 'n3');
  stream.send(Buffer.from('for n3 only'));

  expect(await events.closed_.promise).toMatchObject({
    by: 'failure',
    error: { message: 'The node at this address is n2, not n3.' },
  });
  const accepted = await accepting;
  await accepted.events.closed_.promise;
  expect(accepted.events.received_).toEqual([]);
});

test('a caller from another cluster gets an error that names both clusters', async () => {
  const n2 = await peer();
  const { events } = n2.call(identity('n1', 'green'), 'n2');

  expect(await events.closed_.promise).toMatchObject({
    by: 'failure',
    error: { code: 'invalid_argument', message: expect.stringMatching(/blue.*green/) },
  });
});

test('the handshake with a socket that accepts and never answers times out', async () => {
  const silent = createServer(() => undefined);
  open.push(silent);

  const { events } = callAddress(await listening(silent));

  expect(await events.closed_.promise).toMatchObject({ by: 'failure', error: { code: 'deadline_exceeded' } });
});

test('an address without a server gives a retryable error', async () => {
  const closed = await startPeer();
  closed.close();

  expect(await callAddress(closed.address).events.closed_.promise).toMatchObject({
    by: 'failure',
    error: { code: 'unavailable', retryable: true },
  });
});

test('a frame over the limit of the other node ends the stream as too large', async () => {
  const n2 = await peer({ stream: { frameBytesMax: 1_000 } });
  const { stream, events } = n2.call(identity('n1'), 'n2');

  stream.send(Buffer.alloc(2_000));

  expect(await events.closed_.promise).toMatchObject({ error: { code: 'payload_too_large' } });
  expect(n2.streams[0]!.events.received_).toEqual([]);
});

function callAddress(address: string): { readonly events: Recorder } {
  const events = new Recorder();
  callPeer(
    connectTo(address),
    { channel: 'replication', self: identity('n1'), peer: identity('n2').nodeId, stream: { handshakeMs: 300 } },
    events,
  );
  return { events };
}

describe('in a cluster with keys', () => {
  const [first, second, other] = [1, 2, 3].map((byte) => new Uint8Array(32).fill(byte)) as [
    Uint8Array,
    Uint8Array,
    Uint8Array,
  ];
  const keyed = (id: string, ...secrets: Uint8Array[]) => ({
    ...identity(id),
    ...(secrets.length > 0 && { keys: new PeerKeys(secrets) }),
  });
  const outcome = async (caller: Uint8Array[], called: Uint8Array[]): Promise<string> => {
    const n2 = await peer({ self: () => keyed('n2', ...called) });
    const { stream, events } = n2.call(keyed('n1', ...caller), 'n2');
    stream.send(Buffer.from('a memory'));
    const end = await Promise.race([
      events.closed_.promise,
      n2
        .accepted()
        .then(({ events: heard }) => heard.frames(1))
        .then(([only]) => ({ reason: `heard: ${String(only)}` })),
    ]);
    if (!end.reason.startsWith('heard')) expect(n2.streams.flatMap(({ events: heard }) => heard.received_)).toEqual([]);
    return end.reason;
  };

  test('nodes that share a key connect, also while keys are replaced', async () => {
    for (const [caller, called] of [
      [[first], [first]],
      [
        [first, second],
        [second, first],
      ],
      [[second], [second, first]],
    ] as const)
      expect(await outcome([...caller], [...called])).toBe('heard: a memory');
  });

  test('a node without a key, or with another one, is refused, and no frame is delivered', async () => {
    expect(await outcome([], [first])).toBe('n1 does not prove that it holds a key of this cluster.');
    expect(await outcome([other], [first])).toBe('n2 does not prove that it holds a key of this cluster.');
    expect(await outcome([first], [])).toBe('n2 does not prove that it holds a key of this cluster.');
  });

  test('a caller that replays the proof of another call is refused', async () => {
    const n2 = await peer({ self: () => keyed('n2', first) });
    const stale = new PeerKeys([first]).prove({
      by: 'caller',
      channel: 'replication',
      clusterId: identity('n1').clusterId,
      caller: identity('n1').nodeId,
      called: identity('n2').nodeId,
      callerNonce: 'mine',
      calledNonce: 'of another call',
    });
    const error = await refusalOf(n2.address, { nonce: 'mine' }, [{ $case: 'proof', value: stale }]);
    expect([error?.code, n2.streams.length]).toEqual(['invalid_argument', 0]);
  });

  test('a caller that sends no proof times out', async () => {
    const n2 = await peer({ self: () => keyed('n2', first), stream: { handshakeMs: 30 } });
    expect(await refusalOf(n2.address, { nonce: 'mine' })).toMatchObject({
      code: 'deadline_exceeded',
    });
  });
});

test('a caller cannot take another name than that of its certificate', async () => {
  const n2 = await peer({ certified: identity('n3').nodeId });
  const outcomes = ['n1', 'n3'].map((name) => {
    const { events } = n2.call(identity(name), 'n2');
    return Promise.race([
      events.opened_.promise.then(() => 'open'),
      events.closed_.promise.then(({ reason }) => reason),
    ]);
  });
  expect(await Promise.all(outcomes)).toEqual([expect.stringContaining('certificate is that of n3'), 'open']);
});

test('each end puts a new challenge into every call', async () => {
  const keys = new PeerKeys([new Uint8Array(32)]);
  const prove = vi.spyOn(keys, 'prove');
  const n2 = await peer({ self: () => ({ ...identity('n2'), keys }) });
  for (let calls = 0; calls < 2; calls++) await n2.call({ ...identity('n1'), keys }, 'n2').events.opened_.promise;
  expect(new Set(prove.mock.calls.flatMap(([said]) => [said.callerNonce, said.calledNonce])).size).toBe(4);
});
