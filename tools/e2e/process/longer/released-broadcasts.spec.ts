/** Members of the built releases, which only gossip, among those of today. */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import * as today from '@engram/swim';
import { expect, onTestFinished, test } from 'vitest';
import { buildRelease } from '../../releases/build-release.js';

test('members of 0.5.0 and of today get each other’s broadcasts once, also after one is upgraded', async () => {
  const entry = join(buildRelease('426f7972'), 'packages/swim/dist/index.js');
  const released = (await import(pathToFileURL(entry).href)) as typeof today;
  const key = today.generateKey();
  const members = new Map<string, { readonly node: today.SwimNode; readonly heard: string[] }>();
  const rejected: string[] = [];
  const patiently = { timeout: 30_000 };
  async function start({ createSwim, Keyring }: typeof today, name: string): Promise<void> {
    const seeds = [...members.values()].slice(0, 1).map(({ node }) => node.address);
    const node = await createSwim({ cluster: 'mixed', name, bind: '127.0.0.1:0', seeds, keyring: new Keyring(key) });
    onTestFinished(() => node.close());
    const heard: string[] = [];
    node.on('broadcast', ({ from, bytes }) => heard.push(`${from} ${Buffer.from(bytes).toString()}`));
    node.on('rejected', ({ reason }) => reason !== 'not-joined' && rejected.push(reason));
    members.set(name, { node, heard });
    await node.join();
  }
  async function exchange(round: string): Promise<void> {
    const all = [...members.values()];
    const texts = Array.from({ length: 20 }, (_, index) => `${round} ${index}`);
    await expect
      .poll(() => all.every(({ node }) => node.members.in('alive').length === all.length), patiently)
      .toBe(true);
    for (const { node } of all) for (const text of texts) await node.broadcast('t', text);
    await expect.poll(() => all.every(({ node }) => node.metrics().queued.broadcasts === 0), patiently).toBe(true);
    await sleep(200);
    for (const { node, heard } of all) {
      const others = [...members.keys()].filter((name) => name !== node.name);
      expect(heard.filter((text) => text.includes(round)).sort()).toEqual(
        others.flatMap((name) => texts.map((text) => `${name} ${text}`)).sort(),
      );
    }
  }
  for (const name of ['a', 'b']) await start(released, name);
  for (const name of ['c', 'd']) await start(today, name);
  await exchange('before');

  await members.get('b')!.node[Symbol.asyncDispose]();
  await start(today, 'b');
  await exchange('after');
  expect(rejected).toEqual([]);
});
