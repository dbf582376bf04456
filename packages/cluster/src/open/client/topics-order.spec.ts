import { expect, test } from 'vitest';
import { playedBroker } from '../../../test/played-broker.js';
import { recordedLog, tracked } from '../../../test/stand-ins.js';
import { OpenCalls } from '../../node/calls/open-calls.js';
import { feedWindowBytes } from '../protocol/feed-messages.js';
import { Topics } from './topics.js';

const opened = { kind: 'opened' };

function client() {
  const broker = playedBroker();
  const { router, devices, clock } = broker;
  const topics = new Topics({ sender: 'me', router, devices, calls: new OpenCalls(clock), log: recordedLog() });
  const publish = (message, options = {}) => tracked(topics.publish('t', message, { timeoutMs: 5_000, ...options }));
  const published = () => broker.takes('publish').map(({ number }) => number);
  return { broker, topics, publish, published };
}

test('after a reconnect, messages that were sent go before those that waited for room', async () => {
  const { broker, publish, published } = client();
  publish('x'.repeat(feedWindowBytes / 2));
  await broker.says(opened);
  publish('waits');
  expect(published()).toEqual([1]);

  await broker.disconnects();
  await broker.says(opened);
  expect(published()).toEqual([1, 2]);
});

test('a message that is published during an outage goes after those that are repeated', async () => {
  const { broker, publish, published } = client();
  publish('before');
  await broker.says(opened);
  await broker.disconnects();
  published();

  publish('during');
  await broker.says(opened);
  expect(published()).toEqual([1, 2]);
});

test('a message whose signal aborts while it waits is never sent', async () => {
  const { broker, publish, published } = client();
  const controller = new AbortController();
  publish('withdrawn', { signal: controller.signal });
  publish('kept');
  controller.abort();
  await broker.clock.pass();

  await broker.says(opened);
  expect(published()).toEqual([2]);
});

test('a subscription whose signal aborts while it waits never begins', async () => {
  const { broker, topics } = client();
  const controller = new AbortController();
  tracked(topics.subscribe('t', () => {}, { timeoutMs: 5_000, signal: controller.signal }));
  controller.abort();
  await broker.clock.pass();

  await broker.says(opened);
  expect(broker.takes('subscribe')).toEqual([]);
});
