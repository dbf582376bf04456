/** Replicas with other options, and of other releases. */
import { expect, test } from 'vitest';
import { ofLaterRelease } from '../later-release.js';
import { newReplicas, peers, threeReplicas } from './three-replicas.js';

const refusedOnce = ['ENGRAM_LOG_REPLICA_REFUSED'];
const problemOf = (at, other) => at.log.status().peers.find(({ name }) => name === other.name).problem;

async function restart(replica, adjust, options = {}) {
  replica.kill();
  replica.adjust = adjust;
  replica.options = { ...replica.options, ...options };
  await replica.start();
}

test.for(['a', 'b'])("today's replicas go on while %s sends invented messages and fields", async (name) => {
  const stage = await threeReplicas({ snapshot: () => ({ position: 1, bytes: 'state' }) });
  const { a, b, c, wait } = stage;
  await restart(stage[name], ({ sockets }) => ({ versions: { min: 3, max: 9 }, sockets: ofLaterRelease(sockets) }));
  for (const replica of [a, b, c]) await replica.append(replica.name, { ack: 'all' });
  const dials = a.dials + b.dials + c.dials;
  await wait(3_000);
  expect(a.dials + b.dials + c.dials).toBe(dials);
  const fetched = await b.call(async (log) => `${await Array.fromAsync((await log.fetchSnapshot()).bytes)}`);
  expect(fetched).toBe('state');
  expect([a, b, c].map(({ texts }) => texts.join())).toEqual(Array(3).fill('one,a,b,c'));
  expect([a, b, c].flatMap(({ warnings }) => warnings)).toEqual([]);
});

test('replicas without a common version refuse each other with one warning, and meet again after a rollback', async () => {
  const { a, b, c, wait } = await threeReplicas();
  await restart(c, () => ({ versions: { min: 5, max: 6 } }));
  await wait(10_000);
  expect(problemOf(a, c)).toBe(
    'replica c speaks versions 5 to 6 of the protocol of @engram/replication, and this process speaks versions 2 to 3',
  );
  expect(await c.append('refused')).toMatchObject({ message: expect.stringContaining('a speaks versions 2 to 3') });
  expect([a, b, c].map(({ warnings }) => warnings)).toEqual([
    refusedOnce,
    refusedOnce,
    [...refusedOnce, ...refusedOnce],
  ]);
  await b.append('two');
  await restart(c, undefined);
  await wait(1_000);
  expect([c.texts, problemOf(a, c)]).toEqual([['one', 'two'], undefined]);
});

test('an entry above the lowest limit fails alone, and passes once all replicas take it', async () => {
  const { a, b, c } = await threeReplicas();
  const raised = () => ({ entryLimit: { own: 2_000, least: 1_000 } });
  const large = Buffer.alloc(1_001);
  for (const replica of [a, b]) await restart(replica, raised);
  await restart(c, () => ({ entryLimit: { own: 1_000, least: 1_000 } }));
  const refusal = {
    code: 'payload_too_large',
    message: expect.stringMatching(/at most 1000 bytes.*, not 1001; that is the limit of the replica c$/),
    details: { replica: 'c', limit: 1_000 },
  };
  for (const replica of [a, b, c]) {
    const appends = (log) => ['before', large, [large.subarray(1), 'x'], 'after'].map((one) => log.append(one));
    const outcomes = await replica.call((log) => Promise.allSettled(appends(log)));
    const taken = { status: 'fulfilled' };
    expect(outcomes).toMatchObject([taken, { reason: refusal }, { reason: refusal }, taken]);
  }
  await restart(c, raised);
  expect(await b.append(large, { ack: 'all' })).toBeTypeOf('number');

  c.kill();
  await restart(b, raised);
  expect(await b.append(large)).toMatchObject(refusal);
});

test.for([
  [{ peers: { ...peers, d: '10.0.0.4:7950' } }, 'its replicas are a, b, c, d'],
  [{ primary: 'c' }, 'its option primary is c, not a'],
])('a new replica with %j is reported at once, and only once', async ([options, reason]) => {
  const { a, b, c, wait } = newReplicas({}, options);
  await wait(200);
  expect([a.warnings, b.warnings, c.warnings.length]).toEqual([refusedOnce, refusedOnce, 2]);
  expect(await a.append('one')).toMatchObject({ message: expect.stringContaining(reason) });
  expect(a.warnings).toEqual(refusedOnce);
});

test('the options primary, autoPromote and snapshot may differ in a log that exists', async () => {
  const { a, b, c, wait } = await threeReplicas();
  await restart(b, undefined, { primary: 'b', snapshot: () => ({ position: 1, bytes: 'state' }) });
  await restart(c, undefined, { primary: 'c', autoPromote: true });
  expect(await c.call((log) => log.fetchSnapshot())).toMatchObject({ position: 1 });
  a.kill();
  await b.append('two');
  await wait(100);
  expect([c.role, c.texts, b.warnings, c.warnings]).toEqual(['primary', ['one', 'two'], [], []]);
});
