/** Appends on any replica. */
import { expect, test } from 'vitest';
import { someOf } from '../../../../tools/testing/test-tier.js';
import { threeReplicas } from './three-replicas.js';

const appendAll = (texts) => (log) => Promise.all(texts.map((text) => log.append(text)));

test('the appends of a follower keep the order of the calls, and their positions', async () => {
  const { b, c, wait } = await threeReplicas();
  const positions = await b.call((log) => Promise.all([log.append('x'), log.append(['y', 'z']), log.append('w')]));
  await wait(50);
  expect(positions).toEqual([2, [3, 4], 5]);
  expect(c.entries.map(({ position, bytes }) => `${position} ${bytes}`)).toEqual(['1 one', '2 x', '3 y', '4 z', '5 w']);
});

test('a follower has its own entry committed when the append resolves', async () => {
  const { b } = await threeReplicas();
  const isCommitted = async (log) => (await log.append('x')) <= log.status().committed;
  expect(await b.call(async (log) => [await isCommitted(log), await isCommitted(log)])).toEqual([true, true]);
});

test('an append whose response is lost is not added twice', async () => {
  const { b, c, network, wait } = await threeReplicas();
  network.block(['a'], ['b']);
  const appended = b.begin(appendAll(['x', 'y']));
  await wait(2_500);
  network.heal();
  expect(await appended()).toEqual([2, 3]);
  expect(c.texts).toEqual(['one', 'x', 'y']);
});

test('an append whose request is lost is sent again, ahead of later ones', async () => {
  const { b, network, wait } = await threeReplicas();
  network.block(['b'], ['a']);
  b.begin(appendAll(['x']));
  await wait(2_500);
  network.heal();
  await b.append('y');
  expect(b.texts).toEqual(['one', 'x', 'y']);
});

test.for(someOf([3, 1, 2, 4, 5]))('a kill of the primary %i ms into an append adds the entry once', async (ms) => {
  const { a, b, wait } = await threeReplicas({ autoPromote: true });
  const appended = b.begin((log) => log.append(['x', 'y']));
  await wait(ms);
  a.kill();
  const positions = await appended();
  await a.start();
  expect(a.texts).toEqual(['one', 'x', 'y']);
  expect(a.entries.slice(1).map(({ position }) => position)).toEqual(positions);
});

test('an append that its caller has aborted is not sent to the next primary', async () => {
  const { a, b, cutOff, network, wait } = await threeReplicas({ autoPromote: true });
  const stop = new AbortController();
  cutOff(b);
  b.begin((log) => log.append('stale', { signal: stop.signal }));
  await wait(2_500);
  await b.call(async () => stop.abort());
  await a.append('newer');
  network.heal();
  await b.append('last');
  expect(b.texts).toEqual(['one', 'newer', 'last']);
});

/** `b` is cut off with an append in doubt, while the primary appends more and trims it all. */
async function trimmedInDoubt(lost: 'request' | 'response') {
  const replicas = await threeReplicas();
  const { a, b, network, wait } = replicas;
  if (lost === 'request') network.block(['b'], ['a']);
  else network.block(['a'], ['b']);
  const appended = b.begin((log) => log.append('x'));
  await wait(2_500);
  network.block(['a'], ['b']);
  const last = (await a.append(Array(10).fill('y'))).at(-1);
  expect(await a.call((log) => log.trim(last))).toBeGreaterThan(last);
  return { ...replicas, appended };
}

test.for(['request', 'response'])(
  'an append whose %s is lost is added once, although a trim hides it',
  async (lost) => {
    const { a, network, appended } = await trimmedInDoubt(lost);
    network.heal();
    const position = await appended();
    expect(a.entries.filter(({ bytes }) => `${bytes}` === 'x')).toMatchObject([{ position }]);
  },
);

test('an append of which neither the log nor the primary knows any more is not repeated', async () => {
  const { a, network, appended } = await trimmedInDoubt('response');
  a.kill();
  await a.start();
  network.heal();
  expect(await appended()).toMatchObject({ code: 'unavailable', details: { indeterminate: true } });
});

test.for(['a', 'b'])(
  'with autoPromote, an append at %s outlasts a primary that gets no acknowledgements',
  async (name) => {
    const replicas = await threeReplicas({ autoPromote: true });
    const appended = replicas[name].begin((log) => log.append('x'));
    await replicas.wait(2);
    replicas.network.block(['b', 'c'], ['a']);
    await replicas.wait(5_000);
    replicas.network.heal();
    expect(await appended()).toBe(2);
  },
);

test('an append at local is not repeated, because its first primary may return with it', async () => {
  const { a, b, c, network, wait } = await threeReplicas({ autoPromote: true });
  network.block(['a'], ['b', 'c']);
  const appended = b.begin((log) => log.append('x', { ack: 'local' }));
  await wait(50);
  a.kill();
  network.heal();
  expect(await appended()).toMatchObject({ details: { indeterminate: true } });
  await a.start();
  expect(c.texts).toEqual(['one', 'x']);
});

test('an append that no primary has taken fails, and is never added', async () => {
  const { a, b, wait } = await threeReplicas();
  a.kill();
  await wait(50);
  const error = await b.append('x');
  await a.start();
  await b.append('y');
  expect(error).toMatchObject({ code: 'not_primary', details: expect.not.objectContaining({ indeterminate: true }) });
  expect(b.texts).toEqual(['one', 'y']);
});

test('a follower reports the full disk of its primary', async () => {
  const { a, b } = await threeReplicas();
  a.files.isFull = true;
  expect(await b.append('x'.repeat(4_096))).toMatchObject({ code: 'disk_full' });
});
