// The adapter of Socket.IO while its sender n1 or its receiver n2 stalls or ends. A stand-in replaces the namespace and its client.
import { openCluster } from '@engram/cluster';
import { createSwim } from '@engram/swim';
import { socketIoAdapter } from '@engram/swim/socket.io';
import { afterAll, describe, expect, test } from 'vitest';
import '../index.js';
import { stopLingering } from './ambient/ambient.js';
import { ServiceRun } from './service-run.js';

afterAll(stopLingering);

const key = Buffer.alloc(32, 5).toString('base64');
const beginMs = 40_000;
const seeds = Array.from({ length: Number(process.env.SOCKET_IO_SEEDS ?? 1) }, (_, at) => at + 1);

const buses = {
  async swim({ name, address, peers }) {
    const swim = await createSwim({ cluster: 'io', name, listen: address, peers });
    await swim.join();
    return swim;
  },
  /** The last process holds the only node. */
  async openCluster({ address, peers }) {
    const place = address === peers.at(-1) ? { directory: 'data', listen: address } : {};
    const cluster = openCluster({ ...place, peers: peers.slice(-1), key, partitions: 1 });
    await cluster.ready();
    return cluster;
  },
};

const pause = (node, atMs, forMs) => ({ kind: 'pause', node, atMs, forMs });
const kill = (atMs) => ({ kind: 'kill', node: 'n1', atMs });
const restart = (atMs) => ({ kind: 'restart', node: 'n1', atMs });
const cut = (forMs) => [
  { kind: 'block', from: ['*'], to: ['n2'], atMs: 0 },
  { kind: 'heal', atMs: forMs },
];

/** n1 emits once early, and `count` more messages from 200 ms on. Returns what the client of n2 has of those. */
async function play(bus, seed, faults, count, servers = 3) {
  const client = { heard: -1, reconnections: 0 };
  const service = {
    async start(process) {
      const node = await buses[bus](process);
      if (Number(process.name.slice(1)) > servers) return {};
      const isReceiver = process.name === 'n2';
      const sockets = new Map(isReceiver ? [['client', { conn: { close: () => client.reconnections++ } }]] : []);
      const namespace = { name: '/', server: {}, sockets, _onServerSideEmit: () => isReceiver && client.heard++ };
      const adapter = socketIoAdapter(node, { onError: () => undefined })(namespace);
      const isFirstSender = process.name === 'n1' && run.nowMs < beginMs;
      if (isFirstSender) void emit(adapter, process.host);
      return {};
    },
    invariant: () => true,
  };
  async function emit(adapter, host) {
    await host.sleep(beginMs - 10_000 - run.nowMs);
    adapter.serverSideEmit(['early']);
    await host.sleep(beginMs + 200 - run.nowMs);
    for (let sent = 0; sent < count; sent++) {
      adapter.serverSideEmit(['news']);
      await host.sleep(50);
    }
  }
  const names = ['n1', 'n2', 'n3', 'n4'].slice(0, bus === 'swim' ? servers : 4);
  const run = new ServiceRun(service, { seed, names, schedule: [], durationMs: beginMs + 40_000, settleMs: 30_000 });
  run.nemesis.schedule(faults, beginMs);
  await run.play({});
  expect(run.failure).toBeUndefined();
  return client;
}

describe.each(Object.keys(buses).flatMap((bus) => seeds.map((seed) => [bus, seed])))(
  'over %s, seed %i',
  (bus, seed) => {
    test.each([
      ['is killed in a stall of 4 s', [pause('n2', 0, 4_000), kill(1_700)]],
      ['is killed in a stall of 900 ms', [pause('n2', 0, 900), kill(800)]],
      ['is killed in a stall of 15 s', [pause('n2', 0, 15_000), kill(1_700)]],
      ['restarts in a stall', [pause('n2', 0, 4_000), kill(1_000), restart(1_500)]],
      ['is killed in a stall of all others', [pause('n2', 0, 4_000), pause('n3', 0, 4_000), kill(1_700)]],
      ['is killed in a cut of 2 s', [...cut(2_000), kill(1_000)]],
      ['is killed in a stall of 1.5 s, without a third server', [pause('n2', 0, 1_500), kill(1_000)], 2],
    ])('the messages arrive or the client reconnects, if their sender %s', async (_, faults, servers) => {
      const client = await play(bus, seed, faults, 10, servers);
      expect(client.heard === 10 || client.reconnections > 0, JSON.stringify(client)).toBe(true);
    });

    test.each([
      ['a crash', [kill(1_700)], 10],
      ['a stall', [pause('n2', 0, 4_000)], 10],
      ['a stall of the sender', [pause('n1', 400, 12_000)], 10],
      ['the crash of a silent sender in a stall', [pause('n2', 0, 4_000), kill(1_700)], 0],
      ['the crash of a silent sender in a stall of 15 s', [pause('n2', 0, 15_000), kill(1_700)], 0],
      ['the restart of a silent sender in a stall', [pause('n2', 0, 4_000), kill(1_000), restart(1_500)], 0],
      ['a crash in a stall, after a message that was on its way', [pause('n2', 0, 4_000), kill(1_700)], 1],
      ['a crash after a stall', [pause('n2', 0, 4_000), kill(6_000)], 10],
      ['a crash after a stall, without a third server', [pause('n2', 0, 4_000), kill(6_000)], 10, 2],
    ])('the client stays connected through %s', async (_, faults, count, servers) => {
      expect(await play(bus, seed, faults, count, servers)).toEqual({ heard: count, reconnections: 0 });
    });
  },
);
