/** Disks that fill while a consumer is behind. */
import { expect, test } from 'vitest';
import { someOf } from '../../../../tools/testing/test-tier.js';
import { threeReplicas } from './three-replicas.js';

const order = 'x'.repeat(1_000);

/** Appends until that is refused, while the consumer hangs in its first entry. */
async function filled(small: string) {
  const stage = await threeReplicas({ autoPromote: true });
  const { b, c, wait } = stage;
  for (const name of small) stage[name].files.sizeBytes = 60_000;
  let resume;
  const stall = new Promise((resolve) => (resume = resolve));
  b.begin((log) => log.consume('mailer', () => stall));
  await wait(1_500);
  let last;
  let result = await c.append(order);
  while (typeof result === 'number') {
    last = result;
    result = await c.append(order);
  }
  return { ...stage, last, refusal: result, resume };
}

test.for(someOf(['abc', 'bc']))('the disks of %s keep the room that a consumer needs to catch up', async (small) => {
  const { a, b, last, resume, wait } = await filled(small);
  await b.call(async () => resume());
  await wait(1_000);
  expect(await a.call((log) => log.trim(last))).toBe(last + 1);
});

test('an append is refused as disk_full until the consumer has caught up', async () => {
  const { a, b, refusal, resume, wait } = await filled('a');
  expect(refusal).toMatchObject({
    code: 'disk_full',
    message: expect.stringContaining('the cursor mailer at position 0'),
    details: { cursor: 'mailer' },
  });
  await b.call(async () => resume());
  await wait(3_000);
  expect(await a.append(order)).toBeTypeOf('number');
});

test('a replicated cursor can be saved when appends have filled the disk', async () => {
  const { a, wait } = await threeReplicas();
  a.files.sizeBytes = 30_000;
  await a.call((log) => log.saveCursor('reader', 0, { replicated: true }));
  await wait(100);
  for (let left = 30; left > 0; left--) await a.append(order);
  expect(await a.call((log) => log.saveCursor('reader', 1))).toBeUndefined();
});

test.for([
  [1, 'index'],
  [2, undefined],
])('a full disk names a local cursor at %i only if that holds the trim', async ([position, cursor]) => {
  const { a } = await threeReplicas();
  await a.append('two');
  await a.call((log) => log.saveCursor('index', position));
  a.files.isFull = true;
  const { code, details } = await a.append(order.repeat(10));
  expect([code, details.cursor]).toEqual(['disk_full', cursor]);
});

test('a minority without room refuses nothing', async () => {
  const { a, b, c, wait } = await threeReplicas();
  c.files.sizeBytes = 1;
  b.begin((log) => log.consume('mailer', () => new Promise(() => undefined)));
  await wait(1_500);
  expect(await a.append(order)).toBeTypeOf('number');
});
