import { EventEmitter } from 'node:events';
import { EngramError, Random } from '@engram/kernel';
import { expect, test } from 'vitest';
import { failure, recordedLog, SteppedClock, tracked } from '../../../test/stand-ins.js';
import { requestOf } from '../../node/store/store-caller.js';
import { settingsOf } from '../options.js';
import { encodeFrames, FrameDecoder } from '../protocol/frames.js';
import { encodeJson } from '../protocol/messages.js';
import { Router } from './router.js';

const key = Buffer.alloc(32).toString('base64');
const nodes = ['a', 'b', 'c'].map((id) => ({ id, address: `${id}:7946` }));
const usual = { hasPeers: true, cluster: 'engram', clusterId: 'one', version: 1, format: 5, nodes, primaries: [2, 0] };
const wrongKey = new EngramError('unauthenticated', 'it has another key');

/** A client of nodes that answer only pings. `hosts` has the view of each, or its error. Other hosts refuse connections. */
async function clientOf(hosts, peers = Object.keys(hosts)) {
  const [clock, log, dialed, streams] = [new SteppedClock(), recordedLog(), [], {}];
  clock.soon = (run) => queueMicrotask(run);
  function connect(address) {
    const [node] = address.split(':');
    dialed.push(`${node}${clock.ms}`);
    if (!hosts[node] || hosts[node] instanceof Error) throw hosts[node] ?? new Error('refused');
    const stream = new EventEmitter();
    streams[node] ??= stream;
    stream.send = (kind, body, id = 0) => stream.emit('data', encodeFrames([{ kind, id, body: encodeJson(body) }]));
    stream.show = (more) => stream.send('view', { ...usual, node, ...hosts[node], ...more });
    stream.destroy = () => streams[node] === stream && delete streams[node];
    stream.write = () => {
      queueMicrotask(() => stream.emit('data', Buffer.from('\x82ENGRAM\n\x01\0', 'latin1')));
      stream.write = (bytes) => {
        for (const { kind } of new FrameDecoder().read(bytes))
          if (kind === 'ping' && !hosts[node].isSilent) stream.show();
      };
    };
    return stream;
  }
  const devices = { clock, connect, lookUp: async (host) => [host], encrypt: (stream) => stream };
  const router = new Router({ settings: settingsOf({ peers, key, partitions: 2 }), devices, log }, Random.fromSeed(1));
  const dial = (isUrgent, ms = 0) => (router.connections.dial(isUrgent), clock.pass(ms));
  await dial(true);
  const primary = () => (async () => router.primaryOf(0))().catch(({ code, message }) => `${code} ${message}`);
  return { clock, log, dialed, streams, router, dial, primary };
}

test.each([
  ['agree', { a: {}, b: {} }, /^c$/],
  ['differ in age', { a: {}, b: { version: 2, primaries: [1, 0] } }, /^b$/],
  ['differ in having a majority', { a: { version: 2, primaries: [0, 0], lacksMajority: true }, b: {} }, /^c$/],
  ['have no map', { a: { version: 0, problem: 'alone' } }, /^not_ready .*alone/],
  ['have other partitions', { a: { primaries: [0] } }, /must be 1,/],
  ['are not finalized', { a: { format: 4 } }, /^precondition_failed .*finalized/],
  ['have no peers', { a: { hasPeers: false } }, /^precondition_failed .*without peers/],
  [
    'are two clusters',
    { a: {}, x: { clusterId: 'two', nodes: [], primaries: [] } },
    /^precondition_failed .*2 different clusters/,
  ],
  ['are down', { a: undefined }, /^unavailable .*a:7946: refused/],
  ['refuse the key', { a: undefined, b: wrongKey }, /^unauthenticated/],
  ['may still take the key', { a: wrongKey, b: { isSilent: true } }, /^unavailable .*no response yet/],
])('a call meets nodes that %s', async (_, hosts, expected) => {
  expect(await (await clientOf(hosts)).primary()).toMatch(expected);
});

test.each([
  [undefined, 'Start the other nodes'],
  [true, 'Remove the cause'],
])('the hint for a node without a map, if hasFailed is %s', async (hasFailed, hint) => {
  const { router } = await clientOf({ a: { version: 0, problem: 'alone', hasFailed } });
  expect(() => router.primaryOf(0)).toThrow(expect.objectContaining({ hint: expect.stringContaining(hint) }));
});

test.each([
  ['of no cluster yet', { clusterId: undefined }, ['a', 'x'], 0],
  ['that it has under another address', { node: 'a' }, ['a'], 0],
])('a client meets a node %s', async (_, x, connected, errors) => {
  const { clock, streams, log, dial } = await clientOf({ a: {}, x });
  await clock.pass(1_000);
  await dial(true);
  expect([Object.keys(streams), log.lines.length]).toEqual([connected, errors]);
});

test('nodes with the newest view take turns to forward, until the primary is connected', async () => {
  const { clock, router } = await clientOf({ a: { version: 2 }, x: {}, b: { version: 2 }, c: {} }, 'a,x,b');
  const next = () => router.linkTo('c').view.node;
  expect([next(), next(), next()]).toEqual(['a', 'b', 'a']);
  await clock.pass();
  expect([next(), router.nodes.join('')]).toEqual(['c', 'abc']);
  expect(new Set([1, 2, 3, 4].map(() => router.anyLink())).size).toBe(4);
});

test('a forwarder through which a call has failed is passed over, until the others have failed too', async () => {
  const { clock, router, streams } = await clientOf({ a: {}, b: {} });
  const turns = () => [1, 2].map(() => router.linkTo('c').view.node).toSorted();
  const failsAt = async (node) => {
    const call = tracked(
      router.send('c', 0, { ...requestOf('get', 'key'), caller: 1, number: -1, lowestOpen: 0, beganAt: 0 }),
    );
    streams[node].send('error', { code: 'unavailable' });
    await clock.pass();
    return call.state;
  };
  expect([await failsAt('a'), turns()]).toEqual(['unavailable', ['b', 'b']]);
  expect([await failsAt('b'), turns()]).toEqual(['unavailable', ['a', 'b']]);
});

test.each([
  ['is down while calls fail', { x: undefined }, true, 'x0 x40 x120 x280 x600 x1100'],
  ['is down', { x: undefined }, false, 'x0 x40 x120 x280 x600 x1240'],
  ['refuses the key', { x: wrongKey }, true, 'x0 x1000'],
  ['leads to a connected node', { a: {}, x: { node: 'a' } }, false, 'x0'],
])('the attempts at an address that %s', async (_, hosts, isUrgent, expected) => {
  const { dialed, dial } = await clientOf(hosts);
  for (let ms = 0; ms < 1_300; ms += 20) await dial(isUrgent, 20);
  expect(dialed.filter((each) => each[0] === 'x').join(' ')).toBe(expected);
});

test('a new view names the partitions that have moved, and ends the pauses of calls', async () => {
  const { clock, router, streams } = await clientOf({ a: {} });
  const [moved, pause] = [[], tracked(router.changed(100))];
  router.onPrimaryChanged = (partition) => moved.push(partition);
  const after = (view) => (streams.a.show(view), clock.pass().then(() => pause.state));
  expect([await after({}), await after({ version: 2, primaries: [2, 1] }), moved]).toEqual(['open', undefined, [1]]);
});

test.each([
  ['answers pings', 70_000, () => {}, 'open open'],
  ['is silent for a moment', 3_000, (_stream, view) => (view.isSilent = true), 'open open'],
  ['stays silent', 4_000, (_stream, view) => (view.isSilent = true), 'unavailable unavailable?'],
  ['resets the connection', 0, (stream) => stream.emit('error', new Error('reset')), 'unavailable unavailable?'],
  ['answers', 0, ({ send }) => (send('result', 7, 0), send('error', { code: 'disk_full' }, 1)), '7 disk_full'],
  ['answers twice', 0, ({ send }) => (send('result', 7, 0), send('result', 7, 0)), '7 unavailable?'],
  ['sends a request', 0, ({ send }) => send('call', {}, 0), 'unavailable unavailable?'],
])('a read and a write at a node that %s', async (_, ms, act, expected) => {
  const a = {};
  const { clock, router, streams } = await clientOf({ a });
  const calls = [router.anyLink().call({}), router.anyLink().request('store', Buffer.of(), true, String)].map(tracked);
  act(streams.a, a);
  await clock.pass(ms, 1_000);
  expect(calls.map(({ state }) => state).join(' ')).toBe(expected);
});

test('an idle connection ends after a minute, and the next call opens one at once', async () => {
  const { clock, streams, dial } = await clientOf({ a: {} });
  const isOpenAfter = (step) => step.then(() => 'a' in streams);
  expect([
    await isOpenAfter(clock.pass(59_000)),
    await isOpenAfter(clock.pass(1_000)),
    await isOpenAfter(dial(true)),
  ]).toEqual([true, false, true]);
});

test('each long outage is reported once', async () => {
  const hosts = { a: undefined };
  const { clock, log, streams, primary } = await clientOf(hosts);
  const after = (ms) =>
    clock
      .pass(ms)
      .then(primary)
      .then(() => clock.pass(800))
      .then(() => log.lines.length);
  expect([await after(0), await after(8_000), await after(500), await after(20_000)]).toEqual([0, 0, 1, 1]);
  hosts.a = {};
  await after(500);
  await clock.pass();
  hosts.a = undefined;
  streams.a.emit('close');
  expect([await after(0), await after(10_000)]).toEqual([1, 2]);
});

test.each([
  ['unavailable', [0, 10, 30, 70, 150, 310, 510]],
  ['unauthenticated', [0]],
])('the attempts of a call that meets %s', async (code, expected) => {
  const [{ clock, router }, times] = [await clientOf({ a: {} }), []];
  const call = tracked(router.retry(510, () => (times.push(clock.ms), failure(code))));
  await clock.pass(800, 10);
  expect([call.state, times]).toEqual([code, expected]);
});

test('a closed client ends its calls, and leaves neither a connection nor a timer', async () => {
  const { clock, router, streams, dial, primary } = await clientOf({ a: {} });
  const call = tracked(router.retry(1_000, () => failure('unavailable')));
  await clock.pass();
  await router.close();
  await dial(true);
  expect([call.state, streams, clock.pending]).toEqual(['unavailable', {}, 0]);
  expect(await primary()).toMatch(/^shutting_down/);
  expect(() => router.anyLink()).toThrow('has closed its cluster');
});

test('a node that is no longer listed is forgotten, and its failure with it', async () => {
  const { clock, router, streams, dial } = await clientOf({ a: {} });
  await dial(false);
  expect(router.connections.failure.message).toContain('b:7946: refused');
  streams.a.show({ nodes: nodes.slice(0, 1), primaries: [0, 0] });
  await clock.pass().then(() => dial(false));
  expect(router.connections.failure.message).not.toContain('b:7946');
});

test.each([
  ['a call that another node forwards', (router) => router.linkTo('c'), 'b80 c80'],
  ['a call that waits', (router) => router.changed(10), 'b80 c80 x80'],
  ['a direct call', (router) => router.linkTo('a'), 'b80 c80'],
])('which addresses %s dials', async (_, act, expected) => {
  const { clock, router, dialed } = await clientOf({ a: {}, x: { node: 'a' } });
  await clock.pass(80);
  dialed.length = 0;
  act(router);
  expect(dialed.join(' ')).toBe(expected);
});

test.each([
  [wrongKey, 'Check peers'],
  [new EngramError('unauthenticated', 'no', { hint: 'Own hint' }), 'Own hint'],
])('a refusal before any view is not logged, and reaches the call with a hint (%#)', async (a, hint) => {
  const { router, log } = await clientOf({ a });
  expect([router.connections.failure.hint, log.lines, router.nodes]).toEqual([
    expect.stringContaining(a.hint ?? hint),
    [],
    [],
  ]);
  expect(() => router.anyLink()).toThrow('No node');
});

test('a node that never shows a view is given up, and a call keeps a connection from being idle', async () => {
  const { clock, router, streams } = await clientOf({ a: {}, x: { isSilent: true } });
  await clock.pass(59_000);
  void router.anyLink().call({});
  streams.a.send('result', 7);
  await clock.pass(59_000);
  expect(Object.keys(streams)).toEqual(['a']);
  await clock.pass(1_000);
  expect(streams).toEqual({});
});
