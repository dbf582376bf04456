import type { Socket } from 'node:net';
import { generateKey, Keyring } from '@engram/swim';
import { PeerKeys } from '@engram/peers';
import { expect, onTestFinished, test } from 'vitest';
import { PeerNode, SocketClock } from '../../../test/peer-nodes.js';
import { machineHost } from '../host.js';
import { connectTcp, listenTcp } from '../transport/tcp.js';
import { peerKeysOf } from './key-tls.js';

const [key, next] = [generateKey(), generateKey()];
const keysOf = (keyring = new Keyring(key)): PeerKeys =>
  peerKeysOf({ keyring, tls: undefined }, machineHost(), { warn() {} })!;
/** Without an offer, the handshake is that of 0.3.0. */
const earlierKeys = (): PeerKeys => new PeerKeys(new Keyring(key).secrets());

/** `a` calls `b` through a proxy that records the bytes, and may change them. */
async function call(
  caller: PeerKeys,
  called: PeerKeys,
  change = (text: string, _by: string) => text,
  clock?: SocketClock,
) {
  const options = { clock, timings: { handshakeMs: 60_000, ...(clock && { idleTimeoutMs: 60_000 }) } };
  let captured = '';
  const sockets: Socket[] = [];
  const b = new PeerNode('b', () => undefined, { keys: called, ...options });
  await b.listen();
  const copy = (from: Socket, to: Socket, by: string): void => {
    sockets.push(from);
    from.on('error', () => undefined).on('close', () => to.end());
    from.on('data', (bytes) => {
      captured += bytes.toString('latin1');
      to.write(change(bytes.toString('latin1'), by), 'latin1');
    });
  };
  const proxy = await listenTcp('127.0.0.1:0', (near) => {
    const far = connectTcp(`127.0.0.1:${b.port}`);
    copy(near as Socket, far, 'a');
    copy(far, near as Socket, 'b');
  });
  const a = new PeerNode('a', () => `127.0.0.1:${proxy.port}`, { keys: caller, ...options });
  onTestFinished(async () => void (await Promise.all([proxy.close(), a.close(), b.close()])));
  a.links.openStream(b.id);
  async function isReadable(): Promise<boolean> {
    await a.until('opened');
    for (const node of [a, b]) node.links.send(1, Buffer.from('a secret'));
    for (const node of [a, b]) expect(String((await node.until('received'))[0]!.bytes)).toBe('a secret');
    return captured.includes('a secret');
  }
  return { a, b, sockets, isReadable };
}

test.each([
  ['one key', [key], [key]],
  ['a key that only the caller has installed', [key, next], [key]],
  ['different keys in use', [key, next], [next, key]],
  ['a key that only the caller has removed', [next], [next, key]],
] as const)('nodes encrypt with %s', async (_, caller, called) => {
  const { a, isReadable } = await call(keysOf(new Keyring(...caller)), keysOf(new Keyring(...called)));
  expect(await isReadable()).toBe(false);
  a.links.closeStream(1, 'done');
  await expect.poll(() => a.links.stats().connections, { timeout: 30_000 }).toBe(0);
});

test('a node with another key is refused with the reason', async () => {
  const { a } = await call(keysOf(), keysOf(new Keyring(next)));
  await a.until('failed');
  expect(a.logged[0]!.reason).toContain('does not prove that it holds a key');
});

test.each(['a', 'b'])('a node that does not encrypt is refused as %s', async (old) => {
  const { a, b } = await (old === 'a' ? call(earlierKeys(), keysOf()) : call(keysOf(), earlierKeys()));
  await a.until('failed');
  expect([a.logged[0]!.reason, b.events]).toEqual([expect.stringContaining(`${old} does not encrypt`), []]);
});

test('a stream ends when either node removes a key of its handshake', async () => {
  async function endsAfterRemoval(at: number, kept: string): Promise<void> {
    const ends = [keysOf(new Keyring(key, next)), keysOf(new Keyring(next, key))] as const;
    const clock = new SocketClock();
    const { a, b, isReadable } = await call(...ends, undefined, clock);
    await a.until('opened');
    ends[at]!.replace(new Keyring(generateKey(), key, next).secrets());
    expect(await isReadable()).toBe(false);
    ends[at]!.replace(new Keyring(kept).secrets());
    clock.advance(5_000);
    for (const node of [a, b]) await node.until('closed');
  }
  // The key of TLS at each end, and the caller's key at the called node. Each stream lasts for five more seconds.
  await Promise.all([endsAfterRemoval(0, key), endsAfterRemoval(1, key), endsAfterRemoval(1, next)]);
});

test.each(['a', 'b', 'a, b'])('no stream opens if the offer of %s is removed on the way', async (nodes) => {
  const { a, b } = await call(keysOf(), keysOf(), (text, by) =>
    nodes.includes(by) ? text.replace('tls:', 'AAAA') : text,
  );
  await a.until('failed');
  expect(b.events).toEqual([]);
});

test('plain bytes behind a greeting do not count as part of the encrypted stream', async () => {
  const { isReadable } = await call(keysOf(), keysOf(), (text) => (text.includes('tls:') ? `${text}${text}\0` : text));
  expect(await isReadable()).toBe(false);
});

test.each(['a', 'b'] as const)('a damaged record of %s ends the stream at both ends', async (sender) => {
  const nodes = await call(keysOf(), keysOf(), (text) =>
    text.length > 2_000 ? text.slice(0, -8) + 'x'.repeat(8) : text,
  );
  await nodes.a.until('opened');
  nodes[sender].links.send(1, Buffer.alloc(2_000));
  for (const node of [nodes.a, nodes.b]) {
    await node.until('closed');
    expect(node.of('received')).toEqual([]);
  }
});

test.each(['destroy', 'resetAndDestroy', 'end'] as const)(
  'a %s at any step of the handshake leaves nothing open @slow',
  async (cut) => {
    for (let step = 1; step <= 8; step++) {
      let chunks = 0;
      const { a, b, sockets } = await call(keysOf(), keysOf(), (text) => {
        if (++chunks === step) setImmediate(() => sockets.forEach((socket) => socket[cut]()));
        return text;
      });
      const open = (): number => a.links.stats().connections + b.links.stats().acceptedCalls;
      await expect.poll(open, { timeout: 30_000, interval: 5 }).toBe(0);
    }
  },
);

test('the timeout of the handshake allows for the round trip of TLS', async () => {
  const silent = await listenTcp('127.0.0.1:0', (socket) => (socket as Socket).on('error', () => undefined).resume());
  const a = new PeerNode('a', () => `127.0.0.1:${silent.port}`, { keys: keysOf(), timings: { handshakeMs: 30 } });
  onTestFinished(async () => void (await Promise.all([silent.close(), a.close()])));
  a.links.openStream('b');
  await a.until('failed');
  expect(JSON.stringify([a.events, a.logged])).toContain('within 40 ms');
});

test.each([
  [false, [expect.stringContaining('Bun 1.5')]],
  [true, []],
])('an old Bun takes keys, and warns unless the node is alone: %s', (isAlone, expected) => {
  process.versions['bun'] = '1.4.5';
  onTestFinished(() => void delete process.versions['bun']);
  const warnings: string[] = [];
  const log = { warn: (_: object, message: string) => void warnings.push(message) };
  const keys = peerKeysOf({ keyring: new Keyring(key), tls: undefined }, { ...machineHost(), isAlone }, log)!;
  expect([warnings, keys.encryption === undefined]).toEqual([expected, isAlone]);
});
