/** Programs that open their log with `id` and `replicas`, alone and beside later ones. */
import { expect, test } from 'vitest';
import { SimulatedFileSystem } from '../src/testing/index.js';
import { peers, threeReplicas, type StagedReplica } from './sim/three-replicas.js';

const legacy = { replicas: peers };

async function restart(replica: StagedReplica, options: object, files?: SimulatedFileSystem): Promise<void> {
  await replica.call((log) => log.close());
  replica.kill();
  replica.options = options;
  await replica.start(files);
}

const trim = (replica: StagedReplica, position: number) => replica.call((log) => log.trim(position));
const firstOf = (...replicas: StagedReplica[]) => replicas.map(({ log }) => log.status().first);

test('a trim drops the entries of one replica, and takes up no position', async () => {
  const { a, b, c, wait } = await threeReplicas(legacy);
  expect(await trim(a, 1)).toBe(2);
  expect(await a.append('two')).toBe(2);
  await wait(1_000);
  expect(firstOf(a, b, c)).toEqual([2, 1, 1]);
  expect(a.warnings).toEqual([]);
});

test('a trim is refused while a replica is away, so that its reader misses nothing', async () => {
  const { a, c } = await threeReplicas(legacy);
  c.kill();
  await a.append('two');
  expect(await trim(a, 2)).toMatchObject({ message: expect.stringMatching(/^trim needs all replicas: c at/) });
  await c.start();
  expect(c.texts).toEqual(['one', 'two']);
});

test('a job that runs on all replicas appends once', async () => {
  const { a, b, c } = await threeReplicas(legacy);
  const refusal = { code: 'not_primary', details: { primary: 'a' } };
  expect([await a.append('job'), await b.append('job'), await c.append('job')]).toMatchObject([2, refusal, refusal]);
});

test('a follower without a primary refuses at once', async () => {
  const { a, b, world, wait } = await threeReplicas(legacy);
  a.kill();
  await wait(3_000);
  const beganMs = world.nowMs;
  expect(await b.append('job')).toMatchObject({ code: 'not_primary' });
  expect(world.nowMs - beganMs).toBeLessThan(100);
});

test.for([
  ['appends', false, { value: 2 }],
  ['refuses if it was replaced', true, { code: 'not_primary' }],
])('a restarted primary %s', async ([, isReplaced, expected]) => {
  const { a, b } = await threeReplicas(legacy);
  await a.call((log) => log.close());
  a.kill();
  if (isReplaced) await b.call((log) => log.promote());
  let outcome;
  a.opened = async (log) =>
    (outcome = await log.append('job').then(
      (value) => ({ value }),
      (error) => error,
    ));
  await a.start();
  expect(outcome).toMatchObject(expected);
});

test('a restarted primary that learns of its successor does not pass on the append that has waited', async () => {
  const { a, b, network, cutOff, wait } = await threeReplicas(legacy);
  cutOff(a);
  await b.call((log) => log.promote());
  await b.append('job');
  await a.call((log) => log.close());
  a.kill();
  a.opened = (log) => log.append('job').catch(() => undefined);
  await a.start();
  network.heal();
  await wait(6_000);
  expect(b.texts).toEqual(['one', 'job']);
});

test('on a replaced disk, a reader without a cursor begins at the oldest entry, with a warning', async () => {
  const { a, c } = await threeReplicas(legacy);
  await a.append('two', { ack: 'all' });
  await trim(a, 1);
  const got = {};
  c.opened = (log) => {
    const readers = { withCursor: log.follow(log.cursor('mailer') + 1), fromOne: log.follow(1) };
    for (const [name, reader] of Object.entries(readers))
      reader.next().then(
        ({ value }) => (got[name] = value.position),
        (error) => (got[name] = error.details),
      );
  };
  await restart(c, legacy, new SimulatedFileSystem());
  expect(got).toEqual({ withCursor: 2, fromOne: { first: 2 } });
  expect(c.log.cursor('mailer')).toBe(1);
  expect(c.warnings).toEqual(['ENGRAM_LOG_ENTRIES_SKIPPED']);
});

test.for([{ name: 'b' }, { autoPromote: false }, { signal: undefined }, { snapshot: () => undefined }])(
  'a follower forwards if it also has the option %o',
  async (option) => {
    const { b } = await threeReplicas(legacy);
    await restart(b, { ...legacy, ...option });
    expect(await b.append('two')).toBe(2);
  },
);

test.for(
  Object.entries({
    read: (log) => log.read().next(),
    consume: async (log) => void log.consume('mailer', () => undefined),
    'a list': (log) => log.append(['x', 'y']),
    'a signal': (log) => log.append('x', { signal: undefined }),
    'a replicated cursor': (log) => log.saveCursor('audit', 1, { replicated: true }),
  }),
)('a program that uses %s forwards, and trims all replicas with a majority', async ([, use]) => {
  const { a, b, c, wait } = await threeReplicas(legacy);
  for (const each of [a, b, c]) await each.call(use);
  await wait(300);
  c.kill();
  await b.append('two');
  expect(await trim(b, 1)).toBe(2);
  await wait(500);
  expect(firstOf(a, b)).toEqual([2, 2]);
});

test('a follower forwards once another replica runs a consumer', async () => {
  const { b, c, wait } = await threeReplicas(legacy);
  c.begin((log) => log.consume('mailer', () => undefined));
  await wait(200);
  expect(await b.append('two')).toBeGreaterThan(1);
});

test('if only another replica makes a later call, a trim warns, and a reader on a replaced disk skips nothing', async () => {
  const { a, b, c, wait } = await threeReplicas(legacy);
  await b.call((log) => log.append(['two']).catch(() => undefined));
  await wait(300);
  await trim(a, 1);
  expect(a.warnings).toEqual(['ENGRAM_LOG_TRIM_IS_LOCAL']);

  let got;
  c.opened = (log) => {
    const reader = log.follow(log.cursor('mailer') + 1);
    reader.next().then(
      ({ value }) => (got = value.position),
      (error) => (got = error.details),
    );
  };
  await restart(c, legacy, new SimulatedFileSystem());
  expect(got).toEqual({ first: 2 });
});

test('deleting an unknown cursor needs no majority', async () => {
  const { a, b, c } = await threeReplicas(legacy);
  for (const each of [b, c]) each.kill();
  expect(await a.call((log) => log.deleteCursor('unknown').then(() => 'deleted'))).toBe('deleted');
});

test('during a rollout, a trim is local and warns, and after it a trim reaches all', async () => {
  const { a, b, c, wait } = await threeReplicas(legacy);
  for (const each of [a, b]) await restart(each, {});
  await trim(b, 1);
  await wait(500);
  expect(firstOf(a, b, c)).toEqual([1, 2, 1]);
  expect(b.warnings).toEqual(['ENGRAM_LOG_TRIM_IS_LOCAL']);
  expect(await c.append('job')).toMatchObject({ code: 'not_primary' });

  await restart(c, {});
  await trim(b, 1);
  await wait(500);
  expect(firstOf(a, b, c)).toEqual([2, 2, 2]);
});

test('a legacy replica that is away holds back trims, also at a replica that has restarted or has never heard of it', async () => {
  const { a, b, c } = await threeReplicas();
  b.kill();
  await restart(c, legacy);
  c.kill();
  a.kill();
  await a.start();
  await b.start();
  const position = await a.append('two');
  const refusal = { message: expect.stringContaining('id and replicas open the log on c') };
  expect([await trim(a, position), await trim(b, position)]).toMatchObject([refusal, refusal]);
});

test('a log whose trims have reached all replicas warns when they no longer do', async () => {
  const { a, b, c, wait } = await threeReplicas();
  const position = await a.append('two');
  await trim(a, 1);
  await wait(500);
  for (const each of [a, b, c]) await restart(each, legacy);
  await trim(a, position);
  await wait(500);
  expect(firstOf(a, b, c)).toEqual([3, 2, 2]);
  expect(a.warnings).toEqual(['ENGRAM_LOG_TRIM_IS_LOCAL']);
});
