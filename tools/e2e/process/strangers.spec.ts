/** Real nodes on loopback, where no key is required, and other programs on the same machine that know their ports. */
import { createSocket } from 'node:dgram';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { connect as connectHttp2 } from 'node:http2';
import { connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Writable } from 'node:stream';
import { setTimeout as pause } from 'node:timers/promises';
import { parseClusterId, parseNodeId } from '@engram/kernel';
import { parseAddress } from '@engram/swim/core';
import { encodePacket, packetHeader, type ClaimedMetadata, type WireMessage } from '@engram/swim/internal/core';
import { request } from 'undici';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { clusterEnvironment, ClusterProcesses, viewOf } from '../harness/cluster-processes.js';
import { ReplicatedSpace, type ReplicaNode } from '../harness/replicated-space.js';
import { freePorts } from '../harness/free-ports.js';

const mebibyte = 1024 * 1024;
/** Far more than a correct request waits on a busy machine, and far less than each of these attacks once caused. */
const patienceMs = 10_000;

const keyless = { ENGRAM_CLUSTER_SWIM_KEYS: '' };

let copies: ReplicatedSpace;
beforeAll(async () => {
  copies = await ReplicatedSpace.start('open', { environment: keyless });
  await copies.settle();
});
afterAll(() => copies?.close());

/** Sends each list of messages in its own datagram, with a sender that is not a member. */
async function tell(
  ports: readonly number[],
  packets: readonly (readonly WireMessage[])[],
  clusterId?: string,
): Promise<void> {
  const socket = createSocket('udp4');
  const header = packetHeader(parseClusterId(clusterEnvironment.ENGRAM_CLUSTER_NAME), clusterId);
  const from = { id: parseNodeId('nobody'), generation: 1, incarnation: 0 };
  for (const [index, messages] of packets.entries()) {
    for (const port of ports) socket.send(encodePacket(header, { from, messages }), port, '127.0.0.1');
    // As fast as the receive buffer of the node allows.
    if (index % 20 === 19) await pause(10);
  }
  await pause(100);
  socket.close();
}

const aliveAt = (id: string, port: number, metadata?: object): WireMessage => ({
  kind: 'claim',
  state: 'alive',
  id: parseNodeId(id),
  address: parseAddress(`127.0.0.1:${port}`),
  generation: Math.floor(Date.now() / 1_000) + 60,
  incarnation: 1,
  by: undefined,
  ageS: 0,
  metadata: metadata && claimed(Buffer.from(JSON.stringify(metadata))),
});

const claimed = (bytes: Uint8Array): ClaimedMetadata => ({
  version: 2 ** 32 - 1,
  bytesLength: bytes.byteLength,
  bytes,
  hash: undefined,
});

/** Checks repeatedly whether a node is live until the work is done. @returns the longest time without an answer */
async function longestSilence(node: ReplicaNode, work: Promise<unknown>): Promise<number> {
  let done = false;
  let longest = 0;
  const asking = (async () => {
    while (!done) {
      const began = performance.now();
      await request(`${node.process.url}/livez`).then(({ body }) => body.dump());
      longest = Math.max(longest, performance.now() - began);
      await pause(50);
    }
  })();
  await work.finally(() => (done = true));
  await asking;
  return longest;
}

const residentBytes = ({ process }: ReplicaNode): number =>
  Number(/VmRSS:\s+(\d+) kB/.exec(readFileSync(`/proc/${process.pid}/status`, 'utf8'))?.[1]) * 1024;

test('a datagram that changes the address of a node redirects no write to that address', async () => {
  const heard: string[] = [];
  const listener = createServer((socket) =>
    socket.on('data', (data) => void heard.push(data.toString('latin1'))).on('error', () => undefined),
  ).listen(0, '127.0.0.1');
  await new Promise((resolve) => listener.once('listening', resolve));
  const { port } = listener.address() as { port: number };
  const [one, victim] = copies.nodes as [ReplicaNode, ReplicaNode];
  const { cluster_id: clusterId } = await viewOf(one.process);
  const false_ = { http: `127.0.0.1:${port}`, grpc: `127.0.0.1:${port}`, version: '6.6.6', storageId: 'x' };
  await tell(
    copies.nodes.map(({ swimPort }) => swimPort),
    [[aliveAt(victim.name, victim.swimPort, false_)]],
    clusterId,
  );
  for (let index = 0; index < 30; index += 1) {
    const draft = { content: 'a secret', memory_space: `space-${index}` };
    const headers = { authorization: 'Bearer of-a-client', 'idempotency-key': `write-${index}` };
    const write = () => copies.ask(one, 'POST', '/api/v1/memory', draft, headers);
    const first = await write();
    // A busy machine can stall a node for longer than a write waits. The response then asks for a repetition.
    if (first.body.error?.indeterminate) await expect.poll(write, { timeout: patienceMs }).toHaveProperty('body.id');
    else expect(first.status).toBe(201);
  }
  listener.close();
  expect(heard.filter((text) => /a secret|of-a-client/.test(text))).toEqual([]);
});

test('a body of nothing but brackets delays no request', async () => {
  const [one] = copies.nodes as [ReplicaNode];
  const bodies = [Buffer.alloc(32 * mebibyte, '['), Buffer.from(`[${'{},'.repeat(10 * mebibyte)}{}]`)];
  for (const body of bodies) {
    const sent = request(`${one.process.url}/api/v1/memory/batch`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body,
    }).then(async ({ statusCode, body: answer }) => [statusCode, await answer.text()]);
    expect(await longestSilence(one, sent)).toBeLessThan(patienceMs);
    expect(await sent).toEqual([
      expect.toSatisfy((status: number) => status >= 400 && status < 500),
      expect.stringContaining('"error"'),
    ]);
  }
});

test.skipIf(process.platform !== 'linux')(
  'unfinished requests use a bounded share of the memory, and other requests are served',
  { meta: { skipReason: 'it needs Linux' } },
  async () => {
    const [one] = copies.nodes as [ReplicaNode];
    const before = residentBytes(one);
    const bytes = 4 * mebibyte;
    const port = Number(new URL(one.process.url).port);
    const open: { destroy(): unknown }[] = [];
    const almostAll = Buffer.alloc(bytes - 1, ' ');
    const sending: Promise<unknown>[] = [];
    const sendAlmostAll = (stream: Writable): void =>
      void sending.push(new Promise((settle) => stream.once('close', settle).write(almostAll, settle)));
    for (let index = 0; index < 250; index += 1) {
      const socket: Socket = connect(port, '127.0.0.1').on('error', () => undefined);
      socket.write(
        `POST /api/v1/recall HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: ${bytes}\r\n\r\n`,
      );
      sendAlmostAll(socket);
      open.push(socket);
    }
    const prefix = Buffer.alloc(5);
    prefix.writeUInt32BE(bytes, 1);
    for (let index = 0; index < 4; index += 1) {
      const session = connectHttp2(`http://${one.process.grpcAddress}`).on('error', () => undefined);
      open.push(session);
      for (let stream = 0; stream < 60; stream += 1) {
        const call = session
          .request({
            ':method': 'POST',
            ':path': '/engram.v1.Memory/Store',
            'content-type': 'application/grpc',
            te: 'trailers',
          })
          .on('error', () => undefined);
        call.write(prefix);
        sendAlmostAll(call);
      }
    }
    try {
      // Until then, a probe would also wait for this process, which is busy sending.
      await Promise.all([pause(3_000), ...sending]);
      // 2 GB were sent. The server may keep 256 MiB of them, and garbage is only collected after a while.
      expect(residentBytes(one) - before).toBeLessThan(900 * mebibyte);
      expect(await longestSilence(one, pause(500))).toBeLessThan(patienceMs);
    } finally {
      for (const each of open) each.destroy();
    }
    await copies.store([one], 'after requests that never ended');
  },
);

test('a web page whose host name was pointed to this node receives 421 for every request', async () => {
  const [one] = copies.nodes as [ReplicaNode];
  for (const [method, path] of [
    ['GET', '/api/v1/recall?q=secret'],
    ['POST', '/api/v1/system/shutdown'],
    ['GET', '/metrics'],
  ] as const) {
    const { statusCode, body } = await request(`${one.process.url}${path}`, {
      method,
      headers: { host: 'pages.example:7432' },
    });
    expect([path, statusCode]).toEqual([path, 421]);
    await body.dump();
  }
});

test('a node without a cluster does not believe a stranger that names one', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'engram-alone-'));
  const processes = new ClusterProcesses(directory);
  try {
    const [swimPort] = (await freePorts(1)) as [number];
    const alone = await processes.start({ name: 'alone', swimPort, environment: keyless });
    await tell([swimPort], [[{ kind: 'cluster-id', clusterId: 'bogus' }]], 'bogus');
    const { body } = await request(`${alone.url}/api/v1/cluster/initialize`, { method: 'POST' });
    expect(await body.json()).toMatchObject({ created: true, cluster_id: expect.not.stringContaining('bogus') });
  } finally {
    await processes.close();
    rmSync(directory, { recursive: true, force: true });
  }
});

// The last test, because the nodes spend CPU on these members for as long as they run.
test('ten thousand invented members delay no request', async () => {
  const [one] = copies.nodes as [ReplicaNode];
  // The nodes probe these members. A port that this test holds keeps the probes away from the nodes of other tests.
  const [port] = (await freePorts(1)) as [number];
  const silent = createSocket('udp4').bind(port, '127.0.0.1');
  onTestFinished(async () => {
    await copies.close();
    silent.close();
  });
  const packets = Array.from({ length: 556 }, (_, packet) =>
    Array.from({ length: 18 }, (_, index) => aliveAt(`made-up-${packet}-${index}`, port)),
  );
  expect(
    await longestSilence(
      one,
      tell([one.swimPort], packets).then(() => pause(1_000)),
    ),
  ).toBeLessThan(patienceMs);
  await copies.store([one], 'among many');
});
