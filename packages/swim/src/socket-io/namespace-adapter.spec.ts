import { ManualClock } from '@engram/kernel';
import { expect, test, vi } from 'vitest';
import { NamespaceAdapter } from './namespace-adapter.js';

/** An adapter with the client `s`, beside the processes `b` and `c`. */
function adapting() {
  const [clock, events, told, asked] = [new ManualClock(), [], [], []];
  const noting = (name) => () => events.push(name);
  const socket = {
    id: 's',
    rooms: new Set(['r']),
    handshake: { url: '/', sessionStore: {} },
    acks: new Map(),
    client: { writeToEngine: noting('broadcast') },
    join: noting('join'),
    leave: noting('leave'),
    disconnect: noting('disconnect'),
  };
  const namespace = {
    name: '/',
    _ids: 0,
    server: { encoder: { encode: () => [] } },
    sockets: new Map([['s', socket]]),
    _onServerSideEmit: ([name, ack]) => (events.push(name), ack?.(7)),
  };
  const peers = {
    tell: (message) => told.push(message),
    ask: (message, question) => asked.push({ message, ...question }),
    withMembers: (use) => use(['b', 'c']),
  };
  const adapter = new NamespaceAdapter(namespace, { peers, clock });
  adapter.addAll('s', socket.rooms);
  return { clock, events, told, asked, socket, adapter };
}
const [all, local] = [{ rooms: new Set() }, { rooms: new Set(), flags: { local: true } }];
const target = { rooms: [], except: [], flags: {} };

test.each([
  ['broadcast', (adapter, to) => adapter.broadcast({}, to)],
  ['join', (adapter, to) => adapter.addSockets(to, ['x'])],
  ['leave', (adapter, to) => adapter.delSockets(to, ['x'])],
  ['disconnect', (adapter, to) => adapter.disconnectSockets(to, true)],
])('a %s happens here, and elsewhere unless it is local', async (name, act) => {
  const [here, there] = [adapting(), adapting()];
  for (const to of [all, local]) act(here.adapter, to);
  for (const message of here.told) await there.adapter.receive(message);
  expect([here.events, there.events, there.told]).toEqual([[name, name], [name], []]);
});

test.each([
  ['fetch', [{ id: 's', rooms: ['r'], handshake: { url: '/' } }]],
  ['server-side-emit', { value: 7 }],
  ['of a later release', undefined],
])('the reply to the question %s', async (kind, expected) => {
  const reply = vi.fn();
  await adapting().adapter.receive({ kind, target, packet: ['event'] }, reply);
  expect(reply.mock.calls).toEqual([[expected]]);
});

test.each([
  ['sockets', ['s', 't']],
  ['allRooms', ['r', 'q']],
])('%s covers all processes, or fails in the words of other adapters', async (method, expected) => {
  const { adapter, asked } = adapting();
  const [answered, late] = [adapter[method](new Set()), adapter[method](new Set())];
  asked[0].onReply([{ id: 't', rooms: ['q'] }]);
  asked[0].onEnd();
  asked[1].onEnd(new Error(asked[1].timeoutWords(2)));
  await expect(late).rejects.toThrow('waiting for fetchSockets');
  expect([[...(await answered)], await adapter.serverCount(), (await adapter.fetchSockets(local)).length]).toEqual([
    expected,
    3,
    1,
  ]);
});

test('serverSideEmit asks only with a callback', () => {
  const [{ adapter, told, asked }, ack] = [adapting(), vi.fn()];
  for (const packet of [
    ['a', 1],
    ['b', 2, ack],
  ])
    adapter.serverSideEmit(packet);
  asked[0].onReply({ value: 7 });
  asked[0].onEnd();
  expect([told[0].packet, asked[0].message.packet, ack.mock.calls]).toEqual([['a', 1], ['b', 2], [[null, [7]]]]);
  expect(asked[0].timeoutWords(2)).toContain('only 1 responses received out of 2');
});

test.each([
  [all, [1, 4, 0], [7]],
  [local, [0, 0, 1], []],
])('a broadcast with acknowledgements gets one count for each process (%#)', (to, ...expected) => {
  const [{ adapter, asked }, counts, acks] = [adapting(), [], []];
  adapter.broadcastWithAck(
    {},
    to,
    (count) => counts.push(count),
    (value) => acks.push(value),
  );
  for (const { onReply, onDone } of asked) {
    for (const value of [4, { value: 7 }]) onReply(value, 'b');
    for (const member of 'bc') onDone(member);
  }
  expect([counts, acks]).toEqual(expected);
});

test.each([
  [49, [[{ value: 7 }, true]]],
  [50, []],
])('an acknowledgement after %i of 50 ms is relayed as %j', async (ms, expected) => {
  const [{ clock, adapter, socket }, reply] = [adapting(), vi.fn()];
  await adapter.receive({ kind: 'broadcast', packet: {}, target: { ...target, flags: { timeout: 50 } } }, reply);
  clock.advance(ms);
  for (const ack of socket.acks.values()) ack(7);
  expect([reply.mock.calls, clock.pending]).toEqual([[[1, false], ...expected], 0]);
});
