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
