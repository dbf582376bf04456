import { Random } from '@engram/kernel';
import { runAsync } from '@engram/kernel/node';
import { SimWorld } from '@engram/kernel/sim';
import { expect, test } from 'vitest';
import type { DurableLog } from '../../src/index.js';
import { Trial } from './trial.js';

async function threeReplicas() {
  const world = new SimWorld({ seed: 1, link: { delay: 1 } });
  const { model, machines } = new Trial(world, 3);
  const [a, b, c] = machines;
  for (const machine of machines) machine.isWriting = false;
  const run = (ms: number) => runAsync(world, { untilMs: world.nowMs + ms });
  /** The result or the error of a call at the primary, or undefined if it takes longer. */
  const within = async (ms: number, use: (log: DurableLog) => Promise<unknown>) => {
    let result: unknown;
    a.call('calls', async (log) => (result = await use(log).catch((error) => error)));
    await run(ms);
    expect(model.violations).toEqual([]);
    return result;
  };
  await run(500);
  expect(await within(100, (log) => log.append('first'))).toBe(1);
  return { a, b, c, run, within };
}

test('followers store an entry during the sync of the primary, and it returns if the primary loses it', async () => {
  const { a, b, run, within } = await threeReplicas();
  const withoutEntry = a.files.afterPowerCut(Random.fromSeed(1));
  a.syncMs = 100_000;
  expect(await within(20, (log) => log.append('early'))).toBeUndefined();
  expect(b.log!.status()).toMatchObject({ last: 2, committed: 1 });

  a.kill('power');
  [a.files, a.syncMs] = [withoutEntry, 1];
  a.start();
  await run(1_000);

  expect(await within(20, (log) => log.follow(2).next())).toMatchObject({
    value: { position: 2, bytes: Buffer.from('early') },
  });
});

test('followers learn of a commit long before the next heartbeat', async () => {
  const { b, within } = await threeReplicas();

  await within(25, (log) => log.append('second').then(() => log.append('third')));

  expect(b.log!.status().committed).toBe(3);
});

test('a primary whose disk refuses an entry that it has sent says so, and goes on when there is room', async () => {
  const { a, run, within } = await threeReplicas();
  const refusal = async (text: string) => {
    const { code, details } = await within(20, (log) => log.append(text));
    return [code, details.indeterminate, a.log!.status().role];
  };
  a.files.isFull = true;
  expect(await refusal('sent')).toEqual(['disk_full', true, 'primary']);
  expect(await refusal('not sent')).toEqual(['disk_full', undefined, 'primary']);

  a.files.isFull = false;
  await run(2_000);

  expect(await within(20, (log) => log.append('next', { ack: 'all' }))).toBe(3);
});

test('a primary whose disk has filled up while a follower was away lets it catch up', async () => {
  const { a, c, run, within } = await threeReplicas();
  c.kill('process');
  await run(50);
  await within(20, (log) => log.append('missed'));
  a.files.isFull = true;
  await within(20, (log) => log.append('refused'));

  c.start();
  await run(1_000);

  expect(c.log!.status().committed).toBe(2);
});

test('a primary that was closed skips no position', async () => {
  const { a, run, within } = await threeReplicas();
  await within(100, (log) => log.append('second').then(() => log.close()));

  a.kill('process');
  a.start();
  await run(500);

  expect(await within(20, (log) => log.append('third'))).toBe(3);
});
