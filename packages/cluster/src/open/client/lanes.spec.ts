import { expect, test } from 'vitest';
import { playedBroker } from '../../../test/played-broker.js';
import { Lanes } from './lanes.js';

const feedOpens = [{ kind: 'opened' }, { kind: 'answer' }];
const forms = { batch: 0, reminder: 1, confirmation: 2 };
const confirmation = (from, number) => ({ kind: 'delivery', form: forms.confirmation, from, number });

/** A member with an open feed, which knows the addresses of the members `b` and `c`. */
async function member(ports = {}) {
  const broker = playedBroker();
  const { router, devices } = broker;
  const post = () => new Promise(() => {});
  const lanes = new Lanes({ name: 'a', router, devices, post, addressChanged() {}, ...ports });
  lanes.open();
  await broker.says(...feedOpens);
  lanes.setAddresses({ b: 'b 1', c: 'c 1' });
  async function send(to, ...texts) {
    for (const text of texts) await lanes.send(to, Buffer.from(text), new AbortController().signal, true);
    await broker.clock.pass();
    broker.takes('post');
  }
  const posted = () => broker.takes('post').map(({ topics, payload }) => `${payload} to ${topics}`);
  return { broker, lanes, send, posted };
}

test('a member with a new address gets the unconfirmed batches again, in order', async () => {
  const { broker, lanes, send, posted } = await member();
  await send('b', 'one', 'two', 'three');
  await broker.says(confirmation('b 1', 1));

  lanes.setAddresses({ b: 'b 2', c: 'c 1' });
  expect(posted()).toEqual(['two to b 2', 'three to b 2']);
});

test('after its own reconnect, a sender repeats the unconfirmed batches in order', async () => {
  const { broker, send, posted } = await member();
  await send('b', 'one', 'two');

  await broker.disconnects();
  await broker.says(...feedOpens);
  expect(posted()).toEqual(['one to b 1', 'two to b 1']);
});

test('the confirmation of one member confirms nothing for another', async () => {
  const { broker, lanes, send } = await member();
  await send('b', 'one');
  await send('c', 'two');

  await broker.says(confirmation('c 1', 2));
  expect(['b', 'c'].filter((name) => lanes.isUnconfirmed(name))).toEqual(['b']);
});

test('a member without an address gets the unconfirmed batches through its mailbox, in order', async () => {
  const mailbox = [];
  const { broker, lanes, send } = await member({ post: async (_member, bytes) => mailbox.push(String(bytes)) });
  await send('b', 'one', 'two');

  lanes.setAddresses({ c: 'c 1' });
  await broker.clock.pass();
  expect(mailbox).toEqual(['one', 'two']);
});

test('a receiver confirms a batch only after its listeners have taken it', async () => {
  let finishTaking;
  const taking = new Promise((resolve) => {
    finishTaking = resolve;
  });
  const { broker } = await member({ take: () => taking });
  const fromB = { kind: 'delivery', from: 'b 1' };
  await broker.says({ ...fromB, form: forms.batch, number: 7 }, { ...fromB, form: forms.reminder });
  expect(broker.takes('post')).toEqual([]);

  finishTaking();
  await broker.clock.pass();
  expect(broker.takes('post')).toMatchObject([{ form: forms.confirmation, number: 7, topics: ['b 1'] }]);
});

test('a batch that waits for a member that is dropped may be sent again', async () => {
  const { lanes, send } = await member();
  await send('b', 'one');
  const waiting = lanes.send('b', Buffer.from('two'), new AbortController().signal, false);

  lanes.drop('b');
  await expect(waiting).rejects.toMatchObject({ code: 'unavailable' });
});
