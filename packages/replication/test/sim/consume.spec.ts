/** A named consumer runs on one replica at a time. */
import { once } from 'node:events';
import { expect, test } from 'vitest';
import { someOf } from '../../../../tools/testing/test-tier.js';
import { SimulatedFileSystem } from '../../src/testing/simulated-file-system.js';
import { threeReplicas } from './three-replicas.js';

/** All three call `consume`, and `first` gets the claim. A handler stays in an entry while `stalls` has its replica. */
async function mailers(first: 'a' | 'b') {
  const stage = await threeReplicas({ autoPromote: true });
  const mails = [];
  const stalls = new Map();
  const signals = {};
  const consume = (replica) =>
    replica.begin((log) =>
      log.consume('mailer', async ({ bytes }, { signal }) => {
        mails.push(`${replica.name} ${bytes}`);
        signals[replica.name] = signal;
        await stalls.get(replica.name);
      }),
    );
  const stall = ({ name }) => {
    let resume;
    stalls.set(name, new Promise((resolve) => (resume = resolve)));
    return resume;
  };
  const ending = consume(stage[first]);
  await stage.wait(100);
  for (const other of [stage.a, stage.b, stage.c]) if (other.name !== first) consume(other);
  await stage.wait(100);
  const texts = () => mails.map((mail) => mail.slice(2));
  return { ...stage, mails, texts, signals, stall, ending };
}

test('one replica gets each entry, and it need not be the primary', async () => {
  const { c, mails, wait } = await mailers('b');
  await c.append(['two', 'three']);
  await wait(5_000);
  expect(mails).toEqual(['b one', 'b two', 'b three']);
});

test.for(someOf(['a', 'b']))('after the death of %s, only the entry in hand repeats', async (name) => {
  const stage = await mailers(name);
  stage.stall(stage[name]);
  await stage.c.append(['two', 'three']);
  await stage.wait(100);
  stage[name].kill();
  await stage.wait(6_000);
  expect(stage.texts()).toEqual(['one', 'two', 'two', 'three']);
});

test.for(someOf(['a', 'b']))('a close of %s finishes the entry in hand, and repeats none', async (name) => {
  const stage = await mailers(name);
  const resume = stage.stall(stage[name]);
  await stage.c.append(['two', 'three']);
  await stage.wait(100);
  stage[name].begin((log) => log.close());
  await stage.wait(1_000);
  await stage[name].call(async () => resume());
  await stage.wait(500);
  expect(stage.texts()).toEqual(['one', 'two', 'three']);
  expect(await stage.ending()).toBeUndefined();
});

test('a handler that hangs is told, and does not keep the log from closing', async () => {
  const { a, b, signals, stall, wait } = await mailers('b');
  stall(b);
  await a.append('two');
  await wait(100);
  expect(await b.call((log) => log.close())).toBeUndefined();
  expect(signals.b.aborted).toBe(true);
});

test.for(someOf(['a', 'b']))('if %s is cut off, its handler is told before another one begins', async (name) => {
  const stage = await mailers(name);
  stage.stall(stage[name]);
  await stage.c.append('two');
  await stage.wait(100);
  stage.cutOff(stage[name]);
  await stage.wait(10_000, () => stage.signals[name].aborted);
  expect(stage.texts()).toEqual(['one', 'two']);
  await stage.wait(6_000);
  expect(stage.texts()).toEqual(['one', 'two', 'two']);
});

test.for(someOf(['a', 'b']))('if the disk of %s hangs, its handler is told before another one begins', async (name) => {
  const stage = await mailers(name);
  stage.stall(stage[name]);
  await stage.c.append('two');
  await stage.wait(100);
  stage[name].syncMs = 60_000;
  stage.c.begin((log) => log.append('three'));
  await stage.wait(10_000, () => stage.signals[name].aborted);
  expect(stage.texts()).toEqual(['one', 'two']);
  await stage.wait(4_000);
  expect(stage.texts()).toEqual(['one', 'two', 'two', 'three']);
});

test('a deposed consumer neither moves the cursor back nor begins another entry', async () => {
  const { a, b, network, cutOff, stall, texts, wait } = await mailers('b');
  const resume = stall(b);
  const positions = await a.append(['two', 'three']);
  await wait(100);
  cutOff(b);
  await b.call(async () => resume());
  await wait(4_000);
  network.heal();
  await wait(2_000);
  expect(texts()).toEqual(['one', 'two', 'two', 'three']);
  expect(a.log.cursor('mailer')).toBe(positions[1]);
});

test('a consumer that was paused between two entries repeats none', async () => {
  const { a, b, texts, wait } = await mailers('b');
  b.pause(5_000);
  await a.append('two');
  await wait(7_000);
  expect(texts()).toEqual(['one', 'two']);
});

test('a replica that restarts without the consumer gives up its claim', async () => {
  const { a, b, texts, wait } = await mailers('b');
  b.kill();
  await b.start(new SimulatedFileSystem());
  await a.append('two');
  await wait(1_500);
  expect(texts()).toEqual(['one', 'two']);
});

test('a handler that throws gets the same entry again, and its failure is shown', async () => {
  const { a, wait } = await threeReplicas();
  const tried = [];
  const handler = ({ bytes }) => {
    if (tried.push(`${bytes}`) < 3) throw new Error('the mail server is down');
  };
  await a.append('two');
  a.begin((log) => log.consume('mailer', handler));
  await wait(100);
  expect(a.log.status().problem).toContain('fails at position 1, and tries again: the mail server is down');
  await wait(1_000);
  expect(tried).toEqual(['one', 'one', 'one', 'two']);
  expect(a.warnings).toEqual(['ENGRAM_LOG_HANDLER_FAILED']);
});

test('saveCursor takes a consumer past an entry on which it is stuck', async () => {
  const { a, b, stall, signals, texts, wait } = await mailers('b');
  const resume = stall(b);
  const positions = await a.append(['two', 'three', 'four']);
  await wait(100);
  await a.call((log) => log.saveCursor('mailer', positions[1]));
  await wait(100, () => signals.b.aborted);
  await b.call(async () => resume());
  await wait(500);
  expect(texts()).toEqual(['one', 'two', 'four']);
});

test('a consumer keeps its entries from a trim before it has handled any', async () => {
  const { a } = await threeReplicas();
  a.begin((log) => log.consume('mailer', () => new Promise(() => undefined)));
  expect(await a.call((log) => log.trim(1))).toBe(1);
});

test('a new consumer goes on behind the local cursor of its name on another replica', async () => {
  const { a, b, wait } = await threeReplicas();
  await a.call((log) => log.saveCursor('mailer', 1));
  await a.append('two');
  const mails = [];
  b.begin((log) => log.consume('mailer', ({ bytes }) => mails.push(`${bytes}`)));
  await wait(200);
  expect(mails).toEqual(['two']);
  expect(await a.call((log) => log.trim(2))).toBe(3);
});

test('an abort rejects the call, and another replica takes over at once', async () => {
  const { a, b, wait } = await threeReplicas();
  const stop = new AbortController();
  const mails = [];
  const ending = b.begin((log) => log.consume('mailer', () => stop.abort('enough'), { signal: stop.signal }));
  expect(await ending()).toBe('enough');
  a.begin((log) => log.consume('mailer', ({ bytes }) => mails.push(`${bytes}`)));
  await a.append('two');
  await wait(100);
  expect(mails).toEqual(['two']);
});

test('a consumer whose cursor is deleted fails, and does not begin again', async () => {
  const { c, ending } = await mailers('b');
  await c.call((log) => log.deleteCursor('mailer'));
  expect(await ending()).toMatchObject({ code: 'precondition_failed' });
});

test('a handler that blocks its event loop runs at most twice, and its consumer warns and goes on', async () => {
  const { a, b, c, wait } = await threeReplicas({ autoPromote: true });
  const mails = [];
  for (const each of [a, b, c])
    each.begin((log) =>
      log.consume('mailer', async ({ bytes }) => {
        mails.push(`${bytes}`);
        if (`${bytes}` !== 'report') return;
        each.pause(6_000);
        await each.nextTurn();
      }),
    );
  await wait(200);
  b.begin((log) => log.append(['report', 'last']));
  await wait(30_000, () => mails.includes('last'));
  expect(mails).toEqual(['one', 'report', 'report', 'last']);
  expect(a.warnings).toContain('ENGRAM_LOG_CLAIM_LOST');
});

test('a handler that takes its signal and blocks runs a bounded number of times', async () => {
  const { a, b, c, wait } = await threeReplicas({ autoPromote: true });
  const mails = [];
  for (const each of [a, b, c])
    each.begin((log) =>
      log.consume('mailer', async ({ bytes }, { signal }) => {
        if (`${bytes}` === 'report') {
          each.pause(6_000);
          await each.nextTurn();
          await each.nextTurn();
        }
        mails.push([`${bytes}`, signal.aborted]);
      }),
    );
  await wait(200);
  b.begin((log) => log.append(['report', 'last']));
  await wait(90_000, () => mails.at(-1)[0] === 'last');
  expect(mails.at(-1)).toEqual(['last', false]);
  expect(mails).toContainEqual(['report', true]);
  expect(mails).toContainEqual(['report', false]);
  expect(mails.length).toBeLessThanOrEqual(2 + 3 * 3);
});

test.for([
  ['finishes it', ({ finished }) => finished, ['one']],
  ['may have given it up', ({ signal }) => once(signal, 'abort'), ['one', 'one']],
])('an entry whose claim is lost is repeated only as needed, if the handler %s', async ([, work, expected]) => {
  const { b, network, cutOff, wait } = await threeReplicas();
  const mails = [];
  let finish;
  const finished = new Promise((resolve) => (finish = resolve));
  b.begin((log) =>
    log.consume('mailer', ({ bytes }, context) => {
      if (mails.push(`${bytes}`) === 1) return work(Object.assign(context, { finished }));
    }),
  );
  await wait(200);
  cutOff(b);
  await wait(5_000);
  await b.call(async () => finish());
  network.heal();
  await wait(3_000);
  expect([mails, b.log.cursor('mailer')]).toEqual([expected, 1]);
});

test('a cursor that is set back repeats a finished entry', async () => {
  const { a, texts, wait } = await mailers('b');
  await a.call((log) => log.saveCursor('mailer', 0));
  await wait(200);
  expect(texts()).toEqual(['one', 'one']);
});

test('machines on which the handler fails leave the entry to the one on which it works', async () => {
  const { a, b, c, wait } = await threeReplicas();
  const mails = [];
  for (const each of [a, b]) each.begin((log) => log.consume('mailer', () => Promise.reject(new Error('no route'))));
  await wait(100);
  c.begin((log) => log.consume('mailer', ({ bytes }) => mails.push(`${bytes}`)));
  await wait(4_000);
  expect(mails).toEqual(['one']);
  expect([a, b, c].map(({ log }) => log.status().problem)).toEqual([undefined, undefined, undefined]);
});

test('a handler that hangs is a problem of its replica, and all warn once', async () => {
  const { a, b, c, stall, wait } = await mailers('b');
  stall(b);
  const position = await a.append('two');
  await wait(29_000);
  expect([b.log.status().problem, a.warnings]).toEqual([undefined, []]);
  await wait(2_000);
  expect(b.log.status().problem).toContain(`mailer has been at position ${position}`);
  expect(a.log.status().problem).toBeUndefined();
  for (const { warnings } of [a, b, c]) expect(warnings).toEqual(['ENGRAM_LOG_CONSUMER_STUCK']);
});

test('status lists the cursors, the oldest first', async () => {
  const { a } = await mailers('b');
  await a.call((log) => log.saveCursor('index', 0));
  expect(a.log.status().cursors).toEqual([
    { name: 'index', position: 0, lag: 1, replicated: false, replica: undefined },
    { name: 'mailer', position: 1, lag: 0, replicated: true, replica: 'b' },
  ]);
});

test('the lag of a cursor counts entries, on every replica, and after a trim and a restart', async () => {
  const { a, b, c, wait } = await mailers('b');
  await a.call((log) => log.saveCursor('audit', 0, { replicated: true }));
  const [, third] = await c.append(['two', 'three', 'four']);
  await b.call((log) => log.promote());
  await c.append('five');
  await wait(1_000);
  const lags = () => [a, b, c].map(({ log }) => log.status().cursors.map(({ lag }) => lag));
  expect(lags()).toEqual(Array(3).fill([5, 0]));
  await a.call((log) => log.saveCursor('audit', third));
  await a.call((log) => log.trim(third));
  c.kill();
  await c.start();
  expect(lags()).toEqual(Array(3).fill([2, 0]));
});

test.for(['returns', 'throws'])('a rewind of a busy consumer whose handler %s causes no warning', async (ending) => {
  const { a, b, c, texts, stall, wait } = await mailers('b');
  const resume = stall(b);
  await c.append('two');
  await wait(100);
  await a.call((log) => log.saveCursor('mailer', 0));
  await wait(100);
  await b.call(async () => resume(ending === 'throws' ? Promise.reject(new Error('aborted')) : undefined));
  await wait(2_000);
  expect(texts()).toEqual(['one', 'two', 'one', 'two']);
  expect([a, b, c].flatMap(({ warnings }) => warnings)).toEqual([]);
});
