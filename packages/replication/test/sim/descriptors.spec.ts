import { expect, test } from 'vitest';
import { threeReplicas } from './three-replicas.js';

test('without descriptors, follow and consume wait, other calls are refused, and the status says so', async () => {
  const { b, wait } = await threeReplicas();
  const handled: string[] = [];
  b.kill();
  await b.start();
  b.files.isOutOfDescriptors = true;

  const next = b.begin((log) => log.follow().next());
  b.begin((log) => log.consume('mailer', ({ bytes }) => void handled.push(bytes.toString())));
  await wait(3_000);
  expect(await b.call((log) => log.read().next())).toMatchObject({ code: 'overloaded' });
  expect(await b.call((log) => log.saveCursor('reader', 0))).toMatchObject({ code: 'overloaded' });
  expect(b.log.status().problem).toContain('no file descriptor is left');

  b.files.isOutOfDescriptors = false;
  await wait(500);
  expect(await next()).toMatchObject({ value: { bytes: Buffer.from('one') } });
  expect(handled).toEqual(['one']);
  expect(b.log.status().problem).toBeUndefined();
});

test('a follower catches up from a primary that could not open its files for a while', async () => {
  const { a, c, wait } = await threeReplicas();
  c.kill();
  for (let count = 0; count < 20; count++) await a.append(`entry ${count}`);
  a.files.isOutOfDescriptors = true;
  await c.start();
  await wait(2_000);
  expect(a.log.status().problem).toContain('no file descriptor is left');

  a.files.isOutOfDescriptors = false;
  await wait(500);

  expect(c.texts).toHaveLength(21);
  expect(a.log.status().problem).toBeUndefined();
});

test('a primary that cannot read what its followers lack hands over, also beside one that never promotes itself', async () => {
  const { a, b, c, wait, cutOff, network } = await threeReplicas({ autoPromote: true });
  c.kill();
  c.options = { autoPromote: false };
  await c.start();
  cutOff(a);
  const appended = a.begin((log) => Promise.all(Array.from({ length: 20 }, () => log.append('x', { ack: 'local' }))));
  await appended();
  a.files.isOutOfDescriptors = true;
  b.kill();
  c.kill();
  network.heal();
  await b.start();
  await c.start();
  await wait(3_000);

  expect(b.role).toBe('primary');
  a.files.isOutOfDescriptors = false;
  await wait(5_000);
  expect(c.texts).toHaveLength(21);
});
