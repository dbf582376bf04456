import { EventEmitter } from 'node:events';
import { EngramError } from '@engram/kernel';
import { expect, test, vi } from 'vitest';
import { hostOn, recordedLog, SteppedClock, tracked } from '../../../test/stand-ins.js';
import { resultOf } from '../../core/store/commands.js';
import { encodeResponse } from '../../node/store/store-codec.js';
import { ClientServer } from '../node/client-server.js';
import { openClient } from '../open-client.js';
import { encodeJson } from '../protocol/messages.js';

const remote = { peers: 'a', key: Buffer.alloc(32).toString('base64') };
const member = { ...remote, directory: '/data' };
const usual = {
  node: 'a',
  hasPeers: true,
  cluster: 'engram',
  version: 1,
  format: 5,
  nodes: [{ id: 'a' }],
  primaries: [0],
};

/** A client on a stand-in for its machine, whose node has an empty store. A test changes `world` to stage a fault. */
function opened(options, given) {
  const [clock, log, streams] = [new SteppedClock(), recordedLog(), []];
  const world = { holds: 0, starts: 0, isRunning: false, metrics: { isReady: true, hasQuorum: true }, ...given };
  clock.soon = (run) => void setImmediate(run);
  const service = {
    partitions: 1,
    view: () => encodeJson({ ...usual, ...world.view }),
    call: async () => encodeJson({ failure: world.failure, waitsFor: world.waitsFor, metrics: world.metrics }),
    storeAtOnce() {},
    store: (_partition, { verb }) =>
      host
        .sleep(verb === 'await-change' ? 1e6 : (world.callMs ?? 0))
        .then(() => encodeResponse({ ...resultOf('done'), now: 0 })),
  };
  const [server, encrypt] = [new ClientServer(service, clock), (stream) => stream];
  function connect(secrets) {
    const ends = [1, 0].map((other) =>
      Object.assign(new EventEmitter(), {
        write: (bytes) => queueMicrotask(() => ends[other].emit('data', bytes)),
        destroy: () => ends.forEach((end) => end.emit('close')),
      }),
    );
    server.accept(ends[1], Buffer.of(), secrets);
    streams.push(ends[0]);
    return ends[0];
  }
  const clusterDevices = {
    clock,
    log,
    encrypt,
    hasCluster: async () => true,
    absolutePath: (path) => path,
    lookUp: async (name) => [name],
    keepAlive: () => (world.holds++, () => void world.holds--),
    connect: () => connect({ keys: [remote.key], encrypt }),
    readDirectory: async () => ({}),
    connectLocal: async () => (world.isRunning ? connect() : undefined),
    async hold() {
      if (world.refusal) throw new EngramError(world.refusal, '/data is in use by process 7.');
      world.starts++;
      return Object.assign(world, {
        isRunning: true,
        ended: new Promise(() => undefined),
        stop: () => (world.isRunning = false),
      });
    },
  };
  const host = hostOn(clock, { clusterDevices });
  const crash = () => ((world.isRunning = false), streams.pop().destroy());
  return { clock, log, world, crash, client: openClient({ ...options, partitions: 1, host }) };
}

test.each([
  ['serves', {}, {}, undefined],
  ['serves elsewhere', remote, {}, undefined],
  ['cannot write', {}, { metrics: { isReady: false, hasQuorum: true } }, undefined],
  ['catches up', {}, { waitsFor: 'entries', metrics: { hasQuorum: true } }, 'open'],
  ['has no majority', {}, { metrics: { isReady: true } }, 'open'],
  ['is not finalized', {}, { view: { format: 4 } }, 'precondition_failed'],
  ['has failed', {}, { failure: 'disk' }, 'precondition_failed'],
  ['has failed elsewhere', remote, { failure: 'disk', metrics: {} }, 'open'],
  ['is locked', {}, { refusal: 'data_directory_locked' }, 'open'],
  ['cannot start', {}, { refusal: 'invalid_config' }, 'invalid_config'],
])('ready, if the node %s', async (_, options, given, expected) => {
  const [{ clock, client, world }, stopping] = [opened(options, given), new AbortController()];
  const ready = tracked(client.ready({ signal: stopping.signal }));
  await clock.pass(100, 10);
  expect([ready.state, world.holds]).toEqual([expected, expected === 'open' ? 1 : 0]);
  stopping.abort();
  await clock.pass();
  expect(world.holds).toBe(0);
});

test.each([
  [{ timeoutMs: 1 }, 'timeoutMs'],
  [{ signal: 1 }, 'AbortSignal'],
])('ready refuses %j', async (options, words) => {
  await expect(opened().client.ready(options)).rejects.toThrow(words);
});

test.each([
  [{}, 'data_directory_locked', 60],
  [remote, undefined, 10],
])('a call waits longer for a node of its own machine to start (%#)', async (options, refusal, seconds) => {
  const { clock, client, log } = opened(options, { refusal, view: { version: 0 } });
  const call = tracked(client.store().get('k'));
  await clock.pass(1_000 * (seconds - 1), 1_000);
  expect(call.state).toBe('open');
  await clock.pass(2_000, 1_000);
  expect([call.state === 'open', /it is in use by process 7/.test(log.lines)]).toEqual([false, refusal !== undefined]);
});

test.each([
  [member, 1],
  [{}, 0],
])('only a process with peers takes the node over without a call (%#)', async (options, starts) => {
  const { clock, client, world, crash } = opened(options, { isRunning: true });
  await client.ready();
  expect(client.metrics()).toMatchObject({ holdsNode: false, connections: 1 });
  crash();
  await clock.pass(500, 250);
  expect([world.starts, client.metrics().holdsNode]).toEqual([starts, starts > 0]);
  await client[Symbol.asyncDispose]();
  await clock.pass(10_000);
  // The timer that is left belongs to the stand-in's server.
  expect([world.isRunning, clock.pending]).toEqual([false, 1]);
});

test.each([
  [member, 'metrics', 1],
  [member, 'ready', 0],
  [member, 'close', 0],
  [remote, 'metrics', 0],
  [{}, 'metrics', 0],
])('only a node that its peers would miss is warned of (%#)', async (options, method, warnings) => {
  const { clock, client, log } = opened(options);
  await client[method]();
  await clock.pass(10_000);
  expect(log.lines).toHaveLength(warnings);
});

test.each([
  ['nothing', () => {}, 0, 0],
  ['a watch', (client) => client.store().watch('k', () => {}), 0, 0],
  [
    'a watch that was ended twice',
    (client) =>
      Array(2)
        .fill(client.store().watch('k', () => {}))
        .map((end) => end()),
    0,
    0,
  ],
  ['a call', (client) => client.store().get('k'), 3, 0],
  [
    'a call that leads to another',
    (client) =>
      client
        .store()
        .get('k')
        .then(() => client.store().get('l')),
    6,
    0,
  ],
  [
    'a call that hangs',
    (client, world) => ((world.callMs = 1e6), tracked(client.store().get('k', { timeoutMs: 1e5 }))),
    10,
    0,
  ],
  ['an idle bus', (client) => client.busOf('a'), 0, 0],
  [
    'unsent messages',
    (client) => (client.busOf('a').drainWhile(() => true), client.busOf('a'), client.busOf('b')),
    2,
    1,
  ],
])('close after %s', async (_, act, seconds, warnings) => {
  const { clock, client, world, log } = opened({}, { callMs: 3_000 });
  await client.ready();
  act(client, world);
  const closed = tracked(client.close().then(() => Math.floor(clock.ms / 1_000)));
  await clock.pass(11_000, 200);
  expect([closed.state, log.lines.length, world.holds, world.isRunning]).toEqual([seconds, warnings, 0, false]);
  expect(() => client.store().watch('k', () => {})).toThrow('has closed');
  await expect(client.store().get('k')).rejects.toThrow('has closed');
});

test('a client that closes during its first call leaves no node, and closes its source', async () => {
  const peers = { lookUp() {}, close: vi.fn() };
  const { client, world } = opened({ ...member, peers });
  await Promise.allSettled([client.close(), client.ready()]);
  expect([world.isRunning, peers.close.mock.calls.length]).toEqual([false, 1]);
});
