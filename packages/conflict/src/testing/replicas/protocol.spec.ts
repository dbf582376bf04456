import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { converges } from '../index.js';

const verdictOn = (type, runs = 10): Promise<string> =>
  converges({ stepsMax: 16, ...type }, { seed: 1, runs }).then(
    () => 'passes',
    ({ message }) => message,
  );

/** A replica offers the ids that it has. The other asks for those that it lacks, and gets them. */
const handshake = {
  replies: true,
  create: () => new Set(),
  read: (ids) => ids,
  operations: fc.constant('add'),
  apply: (ids, _add, actor) => ids.add(`${actor} ${ids.size}`),
  send: (ids) => ({ offer: [...ids] }),
  receive(ids, { offer, request, data }, from) {
    if (offer) return [{ to: from, message: { request: offer.filter((id) => !ids.has(id)) } }];
    if (request) return [{ to: from, message: request.length > 0 ? { data: request } : null }];
    for (const id of data) ids.add(id);
  },
  expect: (ids, all) => ids.size === all.length,
};

/** Replica 0 is a server that orders all items. A client shows its own item only when it comes back. */
const sequencer = {
  replies: true,
  order: 'fifo',
  delivery: 'exactly-once',
  create: (_actor, index, count) => ({ index, count, items: [], outbox: [] }),
  read: ({ items }) => items,
  operations: fc.nat(9),
  apply(client, item) {
    fc.pre(client.index !== 0);
    client.outbox.push(item);
  },
  send: ({ outbox }, to) => (to.index === 0 && outbox.length > 0 ? outbox.splice(0) : null),
  receive({ index, count, items }, message) {
    items.push(...message);
    if (index === 0) return Array.from({ length: count - 1 }, (_, at) => ({ to: at + 1, message }));
  },
  expect: (items, all) => items.length === all.length,
};

test('a handshake passes', async () => {
  expect(await verdictOn(handshake)).toBe('passes');
});

test('clients of a server pass', async () => {
  expect(await verdictOn(sequencer)).toBe('passes');
});

/** A sender passes on one edit at each call. Only the last edit of its outbox shows. */
const backlog = {
  replies: true,
  replicaCount: 2,
  order: 'fifo',
  delivery: 'exactly-once',
  create: (_actor, index) => ({ index, isDone: false, outbox: [] }),
  read: ({ isDone }) => isDone,
  operations: fc.constant('edit'),
  apply(replica) {
    fc.pre(replica.index === 0);
    replica.outbox = [...replica.outbox.map(() => 'draft'), 'done'];
    replica.isDone = true;
  },
  send: ({ outbox }) => outbox.shift() ?? null,
  receive(replica, edit) {
    replica.isDone ||= edit === 'done';
  },
};

test('a sender may work through a backlog that shows in no reading', async () => {
  expect(await verdictOn({ ...backlog, stepsMax: 40 })).toBe('passes');
});

test('expect waits for a backlog, although the replicas agree', async () => {
  const send = ({ outbox }, to) => (to.index === 0 && outbox.length > 0 ? [outbox.shift()] : null);
  const read = ({ items }) => new Set(items);
  const hasAll = (items, all) => all.every((item) => items.has(item));
  expect(await verdictOn({ ...sequencer, operations: fc.nat(2), send, read, expect: hasAll }, 30)).toBe('passes');
});

test('a sender may wait for several calls, as with a timer', async () => {
  function send(client, to) {
    client.ticks = (client.ticks ?? 0) + 1;
    return client.ticks > 6 ? sequencer.send(client, to) : null;
  }
  expect(await verdictOn({ ...sequencer, send })).toBe('passes');
});

test('sendChange may return null for no message', async () => {
  expect(await verdictOn({ ...handshake, sendChange: () => null })).toBe('passes');
});

test('a server that forgets its last client fails, with its replies in the story', async () => {
  const receive = (...args) => sequencer.receive(...args)?.slice(0, -1);
  expect(await verdictOn({ ...sequencer, receive, replicaCount: 3 })).toMatch(
    /^Replicas diverge: after all messages have arrived[^]*replies with m2 to replica-1/,
  );
});

test.each([
  ['reordered', { order: 'any' }],
  ['repeated', { delivery: 'at-least-once' }],
])('replies are %s if the rules allow it', async (_name, rule) => {
  expect(await verdictOn({ ...sequencer, ...rule, expect: undefined }, 100)).toMatch(/^Replicas diverge/);
});

test('a handshake that never sends its data fails', async () => {
  const receive = (ids, message, from) => (message.offer ? handshake.receive(ids, message, from) : undefined);
  expect(await verdictOn({ ...handshake, receive, stepsMax: 2 })).toMatch(/^Replicas diverge/);
});

test('a fault between two replicas is found, although a third would relay around it', async () => {
  const send = (ids, to) => (ids.index === 0 && to.index === 1 ? null : handshake.send(ids));
  const type = { ...handshake, create: (_actor, index) => Object.assign(new Set(), { index }), send, stepsMax: 2 };
  expect(await verdictOn({ ...type, replicaCount: 3 })).toBe('passes');
  expect(await verdictOn(type, 20)).toMatch(/^Replicas diverge/);
});

test('replies without end are a failure @slow', async () => {
  const receive = (_ids, message, from) => [{ to: from, message }];
  expect(await verdictOn({ ...handshake, receive, stepsMax: 2 })).toMatch(
    /^Replicas do not come to rest[^]*more steps/,
  );
});

test('a short history with endless messages is not replayed for each of its steps @slow', async () => {
  let messageCount = 0;
  function receive(ids, message, from) {
    messageCount += 1;
    return ids.size >= 20 ? [{ to: from, message }] : handshake.receive(ids, message, from);
  }
  expect(await verdictOn({ ...handshake, receive, stepsMax: 48 })).toMatch(/^Replicas do not come to rest/);
  expect(messageCount).toBeLessThan(30_000);
});

test('a protocol gets long histories too @slow', async () => {
  const send = (ids) => ({ offer: [...ids].slice(0, 200) });
  expect(
    await verdictOn({ ...handshake, send, read: ({ size }) => size, expect: undefined, stepsMax: undefined }, 100),
  ).toMatch(/^Replicas diverge/);
});

test('a restart that forgets fails, although the protocol would repair it', async () => {
  expect(await verdictOn({ ...handshake, save() {}, load: () => new Set() }, 100)).toMatch(/^A replica changes/);
});

test.each([
  ['a bare message', () => Uint8Array.of(1), 'must return a list of { to, message }'],
  ['a reply to nobody', () => [{ to: 7, message: 'hi' }], 'must reply to the index of another replica'],
])('%s is refused', async (_name, receive, message) => {
  expect(await verdictOn({ ...handshake, receive })).toContain(message);
});

test('without replies: true, receive gets two arguments, and its result is ignored', async () => {
  const argumentCounts = new Set();
  function receive(...args) {
    argumentCounts.add(args.length);
    for (const id of args[1].offer) args[0].add(id);
    return [{ to: 0, message: { offer: ['stray'] } }];
  }
  expect(await verdictOn({ ...handshake, replies: undefined, receive })).toBe('passes');
  expect(argumentCounts).toEqual(new Set([2]));
});
