import { expect, test } from 'vitest';
import { SteppedClock } from '../../../test/stand-ins.js';
import { decodeFeedMessage, encodeFeedMessage } from '../protocol/feed-messages.js';
import { Broker } from './broker.js';

function started() {
  const [clock, lease] = [new SteppedClock(), { holds: true }];
  const broker = new Broker(clock, () => lease.holds);
  function open(...kinds) {
    const heard = [];
    const feed = broker.open({
      push: (body) => heard.push(`${decodeFeedMessage(body).kind} ${decodeFeedMessage(body).number}`),
      end: () => heard.push('end'),
    });
    const send = (kind, more) => feed.push(encodeFeedMessage({ kind, topics: ['t'], ...more }));
    for (const kind of kinds) send(kind);
    heard.length = 0;
    return { heard, send, feed };
  }
  return { clock, lease, broker, open };
}

test.each([
  [[], 0],
  [['subscribe', 'subscribe'], 2],
  [['subscribe', 'subscribe', 'unsubscribe'], 1],
  [['subscribe', 'unsubscribe'], 0],
  [['subscribe', 'end', 'subscribe'], 0],
])('after %j a message has %i subscribers, whose feed gets it once', (kinds, count) => {
  const { open } = started();
  const [a, b] = [open(...kinds), open()];
  b.send('publish', { number: 7 });
  expect([a.heard, b.heard]).toEqual([count > 0 ? ['delivery 7'] : [], [`answer ${count}`]]);
});

test('without its lease a broker passes nothing on, and opens no feed', () => {
  const { open, lease } = started();
  const [a, b] = [open('subscribe'), open()];
  lease.holds = false;
  b.send('publish');
  expect([a.heard, b.heard]).toEqual([[], ['end']]);
  expect(open).toThrow('a majority has not confirmed');
});

test('feeds share their backlog, and only the slowest ends when that is full', () => {
  const { open } = started();
  const [slow, slowest, sender] = [open('subscribe'), open('subscribe'), open()];
  const payload = Buffer.alloc(2 ** 20);
  for (let number = 0; number < 32; number++) sender.send('post', { number, payload });
  slow.send('taken', { number: 2 ** 20 });
  expect(slowest.heard).toEqual(['delivery 0']);
  sender.send('post', { payload });
  expect([slow.heard.join(), slowest.heard.join()]).toEqual(['delivery 0,delivery 1', 'delivery 0,end']);
});

test('a silent feed ends, and the others end with the broker', async () => {
  const { open, clock, broker } = started();
  const [a, b] = [open(), open()];
  await clock.pass(30_000, 5_000);
  b.send('taken');
  await clock.pass(5_000);
  expect([a.heard, b.heard]).toEqual([['end'], []]);
  broker.close();
  expect([b.heard, clock.pending]).toEqual([['end'], 0]);
});

test('a malformed message is refused', () => {
  const { feed } = started().open();
  const whole = encodeFeedMessage({ kind: 'publish', from: 'a', topics: ['t'] });
  const unfit = [
    { kind: 'answer' },
    { kind: 'new' },
    { topics: ['t'.repeat(1_025)] },
    { payload: Buffer.alloc(2 ** 20 + 1) },
  ];
  for (const length of whole.keys()) expect(() => feed.push(whole.subarray(0, length))).toThrow('The other end');
  for (const each of unfit)
    expect(() => feed.push(encodeFeedMessage({ kind: 'post', ...each }))).toThrow('The other end');
});
