import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Writable } from 'node:stream';
import { ManualClock, parseClusterId, parseNodeId } from '@engram/kernel';
import { callPeer } from '@engram/peers';
import { Keyring } from '@engram/swim';
import { expect, onTestFinished, test, vi } from 'vitest';
import { issue } from '../../../test/certificates.js';
import { PeerNode } from '../../../test/peer-nodes.js';
import { machineHost, type Host } from '../host.js';
import { peerKeysOf } from '../tls/key-tls.js';
import { nodeUri } from '../tls/node-name.js';
import { PeerTls } from '../tls/peer-tls.js';
import { serveRelay, Tunnel } from './relay.js';
import { connectTcp, listenTcp } from './tcp.js';

const authority = issue('authority', 1);

function encrypted(node: string): Host {
  const directory = mkdtempSync(join(tmpdir(), 'engram-relay-'));
  const { cert, privateKey } = issue(node, node.charCodeAt(0), authority, [nodeUri({ cluster: 'test', node })]);
  const texts = {
    certFile: cert,
    keyFile: privateKey.export({ type: 'pkcs8', format: 'pem' }),
    caFile: authority.cert,
  };
  for (const [name, text] of Object.entries(texts)) writeFileSync(join(directory, name), text);
  const files = Object.fromEntries(Object.keys(texts).map((name) => [name, join(directory, name)]));
  const tls = new PeerTls({ cluster: 'test', files, log: { info: () => {}, warn: () => {} } });
  onTestFinished(() => (tls.close(), rmSync(directory, { recursive: true })));
  return tls.over(machineHost());
}

/** Nodes on loopback. A direct call of `a` to `b` ends at a port that drops it. Only `c` relays. */
async function threeNodes(hostOf: (node: string) => Host, keyring?: Keyring) {
  const addresses = new Map<string, string>();
  const dropping = await listenTcp('127.0.0.1:0', (connection) => connection.destroy());
  onTestFinished(dropping.close);
  const relayed: Buffer[] = [];
  const blamed = new Map();
  let detoured = (): void => undefined;
  const nodes = new Map<string, PeerNode>();
  for (const id of ['a', 'b', 'c']) {
    const host = hostOf(id);
    const relaying = {
      ...host.encryption,
      connectPlain: (address: string) => connectTcp(address).on('data', (bytes) => relayed.push(bytes)),
      isRunning: () => true,
      isGone: () => false,
      relays: () => [parseNodeId('c')],
      changed: () => detoured(),
      portsClosed: (peers) => blamed.set(id, peers),
    };
    const node = new PeerNode(id, (peer) => addresses.get(peer), {
      connect: (address, peer) =>
        host.connect(id === 'a' && peer === 'b' ? `127.0.0.1:${dropping.port}` : address, peer),
      keys: peerKeysOf({ keyring, tls: undefined }, host, console),
      relaying: id === 'b' ? undefined : relaying,
      timings: { sweepMs: 10, handshakeMs: 60_000, idleTimeoutMs: 60_000 },
    });
    const server = await host.listen('127.0.0.1:0', (...accepted) => node.links.accept(...accepted));
    addresses.set(id, `127.0.0.1:${server.port}`);
    onTestFinished(() => (server.close(), node.close()));
    nodes.set(id, node);
  }
  const detour = new Promise<void>((resolve) => (detoured = resolve));
  return { a: nodes.get('a')!, b: nodes.get('b')!, addresses, relayed, detour, blamed };
}

test.each([
  ['without TLS', machineHost, true, undefined],
  ['with TLS, which the relay cannot read', encrypted, false, undefined],
  ['with a key', machineHost, false, new Keyring(randomBytes(32))],
  ['with a key and certificates', encrypted, false, new Keyring(randomBytes(32))],
])(
  'a node that cannot call another sends large frames through a third one, %s @slow',
  async (_, hostOf, isReadable, keyring) => {
    const { a, b, relayed, detour } = await threeNodes(hostOf, keyring);
    a.links.openStream(b.id);
    await a.until('failed');
    await detour;
    a.links.openStream(b.id);
    const [[opened], [accepted]] = await Promise.all([a.until('opened'), b.until('accepted')]);
    expect(accepted!.peer).toBe('a');
    const large = randomBytes(2 * 1024 * 1024);
    a.links.send(opened!.stream, large);
    b.links.send(accepted!.stream, Buffer.from('a secret'));
    b.links.send(accepted!.stream, large);
    expect((await b.until('received'))[0]!.bytes.equals(large)).toBe(true);
    expect((await a.until('received', 2))[1]!.bytes.equals(large)).toBe(true);
    expect(Buffer.concat(relayed).includes('a secret')).toBe(isReadable);
    a.links.closeStream(opened!.stream, 'done');
    await b.until('closed');
  },
);

test.each([
  ['without TLS', machineHost, undefined],
  ['with a key and certificates', encrypted, new Keyring(randomBytes(32))],
])('the caller and its relay both find the port that refuses them, %s @slow', async (_, hostOf, keyring) => {
  const { a, b, addresses, blamed } = await threeNodes(hostOf, keyring);
  const closed = await listenTcp('127.0.0.1:0', () => undefined);
  closed.close();
  addresses.set('b', `127.0.0.1:${closed.port}`);
  a.links.openStream(b.id);
  await vi.waitFor(() => expect(Object.fromEntries(blamed)).toEqual({ a: ['b'], c: ['b'] }), 30_000);
  expect(a.links.problemWith(b.id)).toMatchObject({ isRefusal: false });
});

test.each([
  ['c', 'nobody', 0x80, 'does not know the target'],
  ['c', 'b', 0x50, 'Only connections between nodes are relayed'],
  ['b', 'c', 0x80, 'has no channel "relay"'],
])('%s refuses to relay to %s what begins with the byte %i', async (relay, target, first, reason) => {
  const { addresses } = await threeNodes(machineHost);
  const self = { clusterId: parseClusterId('blue'), nodeId: parseNodeId('a') };
  const tunnel = Tunnel.to(parseNodeId(target), machineHost().clock, (listener) =>
    callPeer(connectTcp(addresses.get(relay)!), { channel: 'relay', self, peer: parseNodeId(relay) }, listener),
  );
  tunnel.write(Uint8Array.of(first));
  const error = await new Promise<Error>((resolve) => tunnel.on('error', resolve));
  expect(error.message).toContain(reason);
});

test.each([
  ['certificates', encrypted, undefined],
  ['a key', machineHost, new Keyring(randomBytes(32))],
])('a node with %s finds a detour, whose relay cannot read the frames', async (_, hostOf, keyring) => {
  const { a, b, addresses, relayed, detour } = await threeNodes(hostOf, keyring);
  a.links.openStream(b.id);
  await detour;
  expect(a.links.dialer.routeTo(b.id)).toBe(`${addresses.get('b')} through c`);
  expect(a.logged).toContainEqual({ level: 'warn', message: expect.stringContaining('a third one relays') });
  a.links.openStream(b.id);
  const [accepted] = await b.until('accepted');
  b.links.send(accepted!.stream, Buffer.from('a secret'));
  expect([accepted!.peer, String((await a.until('received'))[0]!.bytes)]).toEqual(['a', 'a secret']);
  expect(Buffer.concat(relayed).includes('a secret')).toBe(false);
});

// Both connections are stand-ins, because the buffers of a real socket differ by machine.
test('a relay passes bytes on in pieces, and pauses their sender while more than 256 KiB wait', () => {
  const [clock, target, pieces] = [new ManualClock(), new Writable({ write() {} }), []];
  let isPaused = false;
  Object.assign(target, { pause: () => (isPaused = true), resume: () => (isPaused = false), isPaused: () => isPaused });
  const frames = { writable: true, send: ({ length }, hasMore) => pieces.push([length, hasMore]) };
  const relay = serveRelay(frames, clock, () => target);
  for (const bytes of [Buffer.from('b'), Buffer.of(0x80)]) relay.received(bytes);
  const pausesAfter = (length) => (target.emit('data', Buffer.alloc(length)), clock.advance(0), isPaused);
  expect([pausesAfter(65_536), pieces]).toEqual([
    false,
    [
      [32_768, true],
      [32_768, false],
    ],
  ]);
  frames.writable = false;
  expect([256 * 1024, 1].map(pausesAfter)).toEqual([false, true]);
  relay.writable();
  expect(isPaused).toBe(false);
  frames.over = true;
  expect(pausesAfter(256 * 1024 + 1)).toBe(false);
});
