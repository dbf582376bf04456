import { Random } from '@engram/kernel';
import { expect, test } from 'vitest';
import { SteppedClock, tracked } from '../../../test/stand-ins.js';
import { Hub, hubWaitMs } from './hub.js';

/** A hub at which `a` has subscribed. */
async function subscribed() {
  const clock = new SteppedClock();
  const hub = new Hub(clock, Random.fromSeed(1));
  const serve = (method, more) =>
    hub.serve({ method, topic: 't', member: 'a', from: 'b', base64: 'AA', taken: [], ...more });
  const { stamp } = await serve('receive', { poll: 1 });
  return { clock, hub, stamp, call: (method, more) => tracked(serve(method, { stamp, ...more })) };
}

const stamp = expect.any(String);

test.each([
  ['a message', ({ call }) => call('post'), { stamp, messages: [{ id: expect.any(Number), from: 'b', base64: 'AA' }] }],
  [
    'a new member',
    ({ call }) => call('receive', { member: 'c', poll: 1 }),
    { stamp, messages: [], members: ['a', 'c'] },
  ],
  ['a member of another topic', ({ call }) => call('receive', { topic: 'u', poll: 1 }), 'open'],
  ['silence', ({ clock }) => clock.pass(hubWaitMs), { stamp, messages: [] }],
  ['a later poll', ({ call }) => call('receive', { poll: 3 }), 'unavailable'],
  ['a repeated poll', ({ call }) => call('receive', { poll: 2 }), 'open'],
  ['the end of the subscription', ({ call }) => call('unsubscribe', { poll: 2 }), 'unavailable'],
  ['the end of an earlier one', ({ call }) => call('unsubscribe', { poll: 1 }), 'open'],
  ['the end of the hub', ({ hub }) => hub.close(), 'unavailable'],
])('a poll meets %s', async (_, act, expected) => {
  const parts = await subscribed();
  const poll = parts.call('receive', { poll: 2 });
  await act(parts);
  await parts.clock.pass();
  expect(poll.state).toEqual(expected);
});

test('messages, deliveries and mailboxes are bounded, and what is taken makes room', async () => {
  const { clock, call } = await subscribed();
  const base64 = 'A'.repeat(256 * 1024);
  const posts = [...Array(17).fill(base64), `${base64}A`].map((text) => call('post', { base64: text }));
  const poll = call('receive', { poll: 2 });
  await clock.pass();
  call('receive', { poll: 3, taken: poll.state.messages.map(({ id }) => id) });
  posts.push(call('post'));
  await clock.pass();
  expect(posts.map(({ state }) => state)).toEqual([
    undefined,
    undefined,
    ...Array(14).fill('open'),
    'unavailable',
    'payload_too_large',
    'open',
  ]);
});

test('a message that is not taken fails, and a member that stops polling is dropped with its messages', async () => {
  const { clock, call } = await subscribed();
  const posts = [call('post')];
  await clock.pass(1);
  call('receive', { poll: 2 });
  await clock.pass(hubWaitMs - 1);
  posts.push(call('post'));
  expect(posts[0].state).toBe('unavailable');
  await clock.pass(1);
  posts.push(call('post'));
  await clock.pass();
  expect([...posts.map(({ state }) => state), clock.pending]).toEqual([...Array(3).fill('unavailable'), 0]);
});

test('the others learn that a member has gone, and its messages fail at once', async () => {
  const { clock, hub, call } = await subscribed();
  const joined = call('receive', { member: 'c', poll: 1 });
  await clock.pass();
  const calls = [
    call('receive', { poll: 2, stamp: joined.state.stamp }),
    call('post', { member: 'c' }),
    ...[1, 1].map((poll) => call('unsubscribe', { member: 'c', poll })),
  ];
  await clock.pass();
  hub.close();
  expect([calls.map(({ state }) => state), clock.pending]).toEqual([
    [{ stamp, messages: [], members: ['a'] }, 'unavailable', undefined, undefined],
    0,
  ]);
});
