import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { parseNodeId } from '@engram/kernel';
import { peerTlsMark } from '@engram/peers/internal/node';
import { expect, onTestFinished, test } from 'vitest';
import { issue, revocationList, type Issued } from '../../../test/certificates.js';
import { connectTcp, listenTcp } from '../transport/tcp.js';
import { certifiedNode, nodeUri } from './node-name.js';
import { PeerTls } from './peer-tls.js';

const uriOf = (node: string, cluster = 'test') => nodeUri({ cluster, node });
const authority = issue('authority', 1);
/** It has the same name, and another key. */
const impostor = issue('authority', 2);
const [a, b, revoked] = ['a', 'b', 'revoked'].map((node, at) => issue(node, 10 + at, authority, [uriOf(node)])) as [
  Issued,
  Issued,
  Issued,
];
const keyOf = ({ privateKey }: Issued) => privateKey.export({ type: 'pkcs8', format: 'pem' }) as string;

/** A node on loopback that sends each certified caller the name that it takes it for. */
async function node(own: Issued, ca = authority.cert, cluster = 'test') {
  const directory = mkdtempSync(join(tmpdir(), 'engram-tls-'));
  const files = { certFile: '', keyFile: '', caFile: '', crlFile: '' };
  const write = (texts: Partial<typeof files>): void => {
    for (const [name, text] of Object.entries(texts))
      writeFileSync((files[name as keyof typeof files] = join(directory, name)), text);
  };
  write({ certFile: own.cert, keyFile: keyOf(own), caFile: ca, crlFile: revocationList(authority, [revoked]) });
  const tls = new PeerTls({ cluster, files, log: { info: () => {}, warn: () => {} } });
  const accepted: Socket[] = [];
  const accept = tls.accepting((connection, _, certified) => {
    accepted.push((connection as Socket).on('error', () => {}));
    connection.write(Buffer.from(`hello ${certified}`));
  });
  const server = await listenTcp('127.0.0.1:0', (connection, from) => accept(connection as Socket, from));
  onTestFinished(() => {
    server.close();
    tls.close();
    for (const socket of accepted) socket.destroy();
    rmSync(directory, { recursive: true });
  });
  const replace = (texts: Partial<typeof files>): void => {
    write(texts);
    tls.files.reload();
  };
  return { tls, accepted, replace, address: `127.0.0.1:${server.port}` };
}

/** What the node answers to a caller with this certificate. */
async function answerTo(address: string, caller: Issued | undefined): Promise<string> {
  const raw = connectTcp(address);
  raw.write(Uint8Array.of(peerTlsMark));
  const socket = connect({
    socket: raw,
    rejectUnauthorized: false,
    ...(caller && { cert: caller.cert, key: keyOf(caller) }),
  });
  onTestFinished(() => void socket.destroy());
  return new Promise((resolve) =>
    socket
      .on('data', (data) => resolve(String(data)))
      .on('error', () => {})
      .on('close', () => resolve('')),
  );
}

test('a node takes a caller for the node that its certificate names', async () => {
  expect(await answerTo((await node(a)).address, b)).toBe('hello b');
});

test.each([
  ['no certificate', undefined],
  ['that of another authority', issue('b', 20, impostor, [uriOf('b')])],
  ['that of another cluster', issue('b', 21, authority, [uriOf('b', 'other')])],
  ['that of a client', issue('client', 22, authority, ['https://client.example'])],
  ['that of two nodes', issue('b', 23, authority, [uriOf('b'), uriOf('c')])],
  ['an expired one', issue('b', 24, authority, [uriOf('b')], 2001)],
  ['a revoked one', revoked],
])('a node refuses a caller with %s', async (_, caller) => {
  const { address, accepted } = await node(a);
  await answerTo(address, caller);
  expect(accepted).toEqual([]);
});

test('a node refuses a caller without TLS', async () => {
  const { address, accepted } = await node(a);
  const socket = connectTcp(address).on('error', () => {});
  socket.write(Uint8Array.of(0x80));
  await once(socket, 'data');
  socket.destroy();
  expect(accepted).toEqual([]);
});

test('a caller accepts only the certificate of the node that it wants, of its cluster and authority, unless it is revoked', async () => {
  const { tls } = await node(a);
  const isCertified = async (name: string, ...called: Parameters<typeof node>) =>
    tls.isCertifiedAt((await node(...called)).address, parseNodeId(name));
  expect(await isCertified('b', b)).toBe(true);
  expect(await isCertified('c', b)).toBe(false);
  expect(await isCertified('revoked', revoked)).toBe(false);
  expect(await isCertified('b', issue('b', 20, impostor, [uriOf('b')]), impostor.cert)).toBe(false);
  expect(await isCertified('b', issue('b', 21, authority, [uriOf('b', 'other')]), authority.cert, 'other')).toBe(false);
});

test.each([
  ['its certificate is revoked', { crlFile: revocationList(authority, [b]) }],
  [
    'its certificate is revoked while other files are unusable',
    { crlFile: revocationList(authority, [b]), keyFile: 'half a key' },
  ],
  ['its authority is removed', { caFile: impostor.cert, ...filesOf(issue('a', 25, impostor, [uriOf('a')])) }],
])('an open connection ends when %s', async (_, texts) => {
  const { address, accepted, replace } = await node(a);
  await answerTo(address, b);
  replace({ crlFile: revocationList(authority, []) });
  expect(accepted[0]!.destroyed).toBe(false);
  replace(texts);
  expect(accepted[0]!.destroyed).toBe(true);
  expect(await answerTo(address, b)).not.toContain('hello');
});

test('a new certificate of another node, key or authority is not used', async () => {
  const { tls, replace } = await node(a);
  const renewed = issue('a', 26, authority, [uriOf('a')]);
  for (const texts of [
    filesOf(b),
    { ...filesOf(renewed), keyFile: keyOf(b) },
    filesOf(issue('a', 25, impostor, [uriOf('a')])),
  ]) {
    replace(texts);
    expect(tls.files.current.cert).toBe(a.cert);
  }
  replace(filesOf(renewed));
  expect(tls.files.current.cert).toBe(renewed.cert);
});

test('a name of a node counts only as a whole URI of its own', () => {
  for (const names of [
    `DNS:${uriOf('a')}`,
    `URI:x${uriOf('a')}`,
    `URI:${uriOf('a')}/b`,
    `DNS:"x, URI:${uriOf('a')}, DNS:y"`,
  ])
    expect(certifiedNode(names)).toBeUndefined();
});

function filesOf(issued: Issued) {
  return { certFile: issued.cert, keyFile: keyOf(issued) };
}

test('files with relative paths are renewed after the working directory has changed', () => {
  const [original, directory] = [process.cwd(), mkdtempSync(join(tmpdir(), 'engram-tls-'))];
  onTestFinished(() => {
    process.chdir(original);
    rmSync(directory, { recursive: true });
  });
  process.chdir(directory);
  for (const [name, text] of Object.entries({ cert: a.cert, key: keyOf(a), ca: authority.cert }))
    writeFileSync(name, text);
  const files = { certFile: 'cert', keyFile: 'key', caFile: 'ca' };
  const tls = new PeerTls({ cluster: 'test', files, log: { info: () => {}, warn: () => {} } });
  onTestFinished(() => tls.close());
  writeFileSync('ca', authority.cert + impostor.cert);
  process.chdir(original);
  tls.files.reload();
  expect(tls.files.current.ca).toContain(impostor.cert);
});
