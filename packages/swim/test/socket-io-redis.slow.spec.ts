/** Runs one generated program on our adapter and on Redis's, and compares what clients hear and calls return. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { Random } from '@engram/kernel';
import { createAdapter } from '@socket.io/redis-adapter';
import { createClient } from 'redis';
import { Server } from 'socket.io';
import { io as connect } from 'socket.io-client';
import { expect, onTestFinished, test } from 'vitest';
import { needsRedis, startRedis } from '../../../tools/testing/test-redis.js';
import { cases, seeds } from '../../../tools/testing/test-tier.js';
import { socketIoAdapter } from '../src/socket-io.js';
import { member } from './socket-io-fixtures.js';

const serverCount = 4;
const patienceMs = 20_000;
const namespaces = ['/', '/', '/team-1'];
const rooms = ['red', 'blue', 'é #*', 7];
const json = [
  0,
  -1.5,
  '',
  'a\n\0b',
  '\0bYQ==',
  '😀',
  null,
  [1, [true]],
  { a: { b: [] } },
  new Date(0),
  'x'.repeat(150_000),
];
const values = [...json, undefined, Buffer.from('\n\0'), { file: [Buffer.alloc(3)] }, { toJSON: () => 'ann' }];

const times = (count, make) => Array.from({ length: count }, (_, at) => make(at));
const sorted = (items) => [...items].map((item) => JSON.stringify(item)).sort();
const until = (isDone, message) => expect.poll(isDone, { interval: 1, timeout: patienceMs, message }).toBe(true);
const firstOf = async (target) => (await target.fetchSockets()).sort((a, b) => a.data.user - b.data.user)[0];

const calls = {
  emit: ({ target, value }) => target.emit('news', value),
  emitLocally: ({ target, value }) => target.local.emit('news', value),
  emitWithAck: async ({ target, value }) => sorted(await target.timeout(patienceMs).emitWithAck('ask', value)),
  emitUnanswered: ({ target }) =>
    target.fetchSockets().then(({ length }) => target.timeout(length > 0 ? 5 : patienceMs).emitWithAck('unheard')),
  askOne: async ({ target, value }) => (await firstOf(target))?.timeout(patienceMs).emitWithAck('ask', value),
  fetchSockets: async ({ target }) =>
    sorted(
      (await target.fetchSockets()).map((each) => [
        each.data,
        each.handshake.auth,
        sorted([...each.rooms].filter((room) => room !== each.id)),
      ]),
    ),
  allRooms: ({ namespace }) =>
    namespace.adapter.allRooms().then((all) => [all.size, rooms.filter((room) => all.has(room))]),
  tellServers: ({ namespace, plain }) => namespace.serverSideEmit('note', plain),
  askServers: async ({ namespace, plain }) => sorted(await namespace.serverSideEmitWithAck('question', plain)),
};

/** Each is the last call of its step, because Redis's adapter applies it even to local sockets only later. */
const changes = {
  join: ({ target, room }) => target.socketsJoin(room),
  leave: ({ target, room }) => target.socketsLeave([room]),
  joinOne: async ({ target, room }) => (await firstOf(target))?.join(room),
  disconnectOne: async ({ target }) => void (await firstOf(target))?.disconnect(),
  disconnectRoom: ({ namespace, room }) => namespace.in(room).disconnectSockets(true),
};

/** What a handler of `disconnect` awaits before it emits. Redis's closed adapter gets no replies, so only `allSockets` works there. */
const waits = {
  timer: () => sleep(5),
  allSockets: async (tabs) => (await tabs.allSockets()).size,
  fetchSockets: async (tabs, isOpen) => (isOpen ? (await tabs.fetchSockets()).length : waits.allSockets(tabs)),
};

async function play(seed, adapters, { isRedis = false } = {}) {
  const random = Random.fromSeed(seed);
  const some = (items) => times(random.below(3), () => random.pick(items));
  const [users, handlers, transcript] = [[], [], []];
  const servers = await Promise.all(adapters.map(serve));
  const open = () => servers.filter(({ isOpen }) => isOpen);

  async function serve(adapter, at) {
    const http = createServer().listen(0, '127.0.0.1');
    const server = { at, io: new Server(http, { adapter }), isOpen: true, notes: [] };
    onTestFinished(async () => {
      for (const { socket, client } of users) {
        socket.removeAllListeners('disconnect');
        client.close();
      }
      if (server.isOpen) await server.io.close();
    });
    for (const name of new Set(namespaces))
      server.io
        .of(name)
        .on('note', (value) => server.notes.push([name, value]))
        .on('question', (value, ack) => ack(at === 1 ? undefined : [at, value]));
    await once(http, 'listening');
    return Object.assign(server, { url: `http://127.0.0.1:${http.address().port}` });
  }

  async function addUser() {
    const [user, server, name] = [users.length, random.pick(open()), random.pick(namespaces)];
    const [namespace, heard, offline, awaited] = [server.io.of(name), [], [], some(Object.keys(waits))];
    const client = connect(server.url + name, {
      transports: ['websocket'],
      forceNew: true,
      reconnection: false,
      auth: { user },
    })
      .on('news', (value) => heard.push(value))
      .on('ask', (value, ack) => heard.push('asked') && ack({ user, value }))
      .on('offline', (...args) => offline.push(args))
      .on('disconnect', (reason) => heard.push(reason))
      .on('flush', (ack) => ack());
    const [[socket]] = await Promise.all([once(namespace, 'connection'), once(client, 'connect')]);
    socket.data = { user };
    socket.join([`user ${user}`, ...some(rooms)]);
    async function announce() {
      const results = [];
      for (const wait of awaited) results.push(await waits[wait](namespace.in(`user ${user}`), server.isOpen));
      namespace.emit('offline', user, results);
    }
    socket.on('disconnect', () => handlers.push(announce().catch(({ message }) => `${awaited}: ${message}`)));
    users.push({ client, socket, heard, offline });
  }

  /** Both adapters keep the order of a sender, so what it has sent before its mark has arrived. */
  async function flush(senders) {
    for (const { io, at } of senders) {
      const signal = AbortSignal.timeout(patienceMs);
      const marks = open().flatMap((other) => (other.at === at ? [] : once(other.io.sockets, 'mark', { signal })));
      io.serverSideEmit('mark');
      await Promise.all(marks).catch(() => expect.fail(`what server ${at} sends does not arrive`));
    }
  }

  async function record(step, results) {
    await flush([...open(), open()[0]]);
    expect((await Promise.all(handlers.splice(0))).filter(Boolean), 'handlers that rejected').toEqual([]);
    await flush(servers);
    await until(() => users.every(({ socket, client }) => socket.connected === client.connected), 'disconnects');
    await Promise.all(users.map(({ socket }) => socket.connected && socket.emitWithAck('flush')));
    transcript.push({
      step,
      results,
      notes: servers.map(({ notes }) => notes.splice(0)),
      heard: users.map(({ heard }) => heard.splice(0)),
      // Several servers send these at once, also to users who are just being disconnected.
      offline: users.map(({ socket, offline }) => socket.connected && sorted(offline.splice(0))),
    });
  }

  function call(server, name) {
    const namespace = server.io.of(random.pick(namespaces));
    const from = random.pick([namespace, ...[...namespace.sockets.values()].map(({ broadcast }) => broadcast)]);
    const target = from.to(some(rooms)).except(some(rooms).slice(1));
    const given = { namespace, target, room: random.pick(rooms), value: random.pick(values), plain: random.pick(json) };
    return (calls[name] ?? changes[name])(given);
  }

  // Redis subscribes and unsubscribes in the background.
  const subscribed = () =>
    until(async () => {
      const counts = await Promise.all(namespaces.map((name) => open()[0].io.of(name).adapter.serverCount()));
      return counts.every((count) => count === open().length);
    }, 'subscriptions');

  if (isRedis) await subscribed();
  for (let step = 0; step < 16; step++) {
    while (users.filter(({ socket }) => socket.connected).length < 8) await addUser();
    const server = random.pick(open());
    if (step % 6 === 5) {
      server.isOpen = false;
      await server.io.close();
      if (isRedis) await subscribed();
      await record(`server ${server.at} closes`, []);
      continue;
    }
    const names = [
      ...times(1 + random.below(5), () => random.pick(Object.keys(calls))),
      random.pick(Object.keys(changes)),
    ];
    const results = [];
    for (const name of names) {
      const result = call(server, name);
      results.push(result?.then ? await result.catch(({ message }) => ({ message })) : result);
    }
    await record(`server ${server.at}: ${names.join(', ')}`, results);
  }
  return transcript;
}

async function redisAdapters() {
  const redis = await startRedis();
  onTestFinished(() => redis.close());
  const client = async () => {
    const connected = await createClient({ socket: { path: redis.path } }).connect();
    onTestFinished(() => connected.ping().then(() => connected.close()));
    return connected;
  };
  return Promise.all(times(serverCount, async () => createAdapter(await client(), await client())));
}

async function ourAdapters(onError) {
  const nodes = [];
  for (let at = 0; at < serverCount; at++) nodes.push(await member(`n${at}`, nodes[0]));
  await until(() => nodes.every(({ members }) => members.reachable.length === serverCount), 'members');
  return nodes.map((swim) => socketIoAdapter(swim, { onError }));
}

test.for(seeds(...times(cases(30), (at) => at + 1)))(
  'the program of seed %i sees the same as with Redis',
  needsRedis,
  async (seed) => {
    const errors = [];
    const expected = await play(seed, await redisAdapters(), { isRedis: true });
    const actual = await play(seed, await ourAdapters((error) => errors.push(error)));
    for (const [at, step] of expected.entries()) expect(actual[at], `step ${at}, ${step.step}`).toEqual(step);
    expect(errors).toEqual([]);
  },
);
