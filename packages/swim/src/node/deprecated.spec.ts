import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemClock } from '@engram/kernel/node';
import { expect, onTestFinished, test } from 'vitest';
import { createSwim, generateKey, Keyring, type CreateSwimOptions, type SwimEvents, type SwimNode } from '../index.js';

async function nodeOf(options: Partial<CreateSwimOptions> = {}) {
  const node = await createSwim({ cluster: 'orders', name: 'a', bind: '127.0.0.1:0', preset: 'fast', ...options });
  onTestFinished(() => node.close());
  return node;
}

function next<Type extends keyof SwimEvents>(node: SwimNode, type: Type): Promise<SwimEvents[Type]> {
  return new Promise((resolve) => node.on(type, resolve));
}

test('a member has an epoch that its JSON lacks', async () => {
  const { self } = await nodeOf({ protocol: { contactMs: 100 } });
  expect(self.epoch).toBe(self.generation);
  expect(JSON.stringify(self)).not.toContain('epoch');
});

test('findNamesake and superseded tell the epoch of the other process', async () => {
  const seed = await nodeOf({ name: 'seed' });
  await seed.join();
  const first = await nodeOf({ seeds: [seed.address] });
  await first.join();
  const second = await nodeOf({ seeds: [seed.address] });
  expect(await second.findNamesake()).toEqual({ address: first.address, epoch: first.self.generation });

  const superseded = next(first, 'superseded');
  await second.supersede(first.self);
  await second.join();
  expect((await superseded).epoch).toBe(second.self.generation);
});

test('epoch-not-kept reports an epoch that could not be stored', async () => {
  const dataDirectory = await mkdtemp(join(tmpdir(), 'engram-deprecated-'));
  const node = await nodeOf({ dataDirectory });
  await rm(dataDirectory, { recursive: true });
  const event = next(node, 'epoch-not-kept');
  await node.supersede(node.self);
  expect(await event).toMatchObject({ epoch: node.self.generation, error: { code: 'ENOENT' } });
});

test('a node with a clock without soon delivers the events that a listener causes', async () => {
  const node = await nodeOf({ clock: { now: systemClock.now, schedule: systemClock.schedule } });
  const second = new Promise((resolve) =>
    node.on('rejected', ({ reason }) => {
      if (reason === 'misdirected') node.reject('malformed', node.address);
      else resolve(reason);
    }),
  );
  node.reject('misdirected', node.address);
  expect(await second).toBe('malformed');
});

test('a keyring finds its keys', () => {
  const ring = new Keyring(generateKey(), generateKey());
  expect([ring.used.id, ring.find(ring.ids[1]!)?.id, ring.find('none')]).toEqual([...ring.ids, undefined]);
});
