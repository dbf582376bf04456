/** A shared map of the built release 38f1757c among those of today. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import * as today from '@engram/gossip';
import { expect, onTestFinished, test } from 'vitest';
import { buildRelease } from '../../releases/build-release.js';

test('a released map keeps synchronizing, takes a key that was set again for deleted, and sees no bytes', async () => {
  const entry = join(buildRelease('38f1757c'), 'packages/gossip/dist/index.js');
  const released = (await import(pathToFileURL(entry).href)) as typeof today;
  const key = randomBytes(32).toString('base64');
  const reports: string[] = [];
  async function start({ openSharedMap }: typeof today, options: today.SharedMapOptions) {
    const map = await openSharedMap<unknown>((a, b) => ((a as number) > (b as number) ? a : b), { key, ...options });
    map.on('peer-reported', ({ reason }) => reports.push(reason));
    onTestFinished(() => map.close());
    return map;
  }
  const equalTo = (map: today.SharedMap<unknown>, { address }: { address: string }) =>
    new Promise<void>((resolve) => map.on('equal', ({ peer }) => peer === address && resolve()));
  const rarely = { intervalMs: 3_600_000, quietMaxMs: 3_600_000 };
  const old = await start(released, { intervalMs: 50, quietMaxMs: 50 });
  const a = await start(today, { peers: [old.address], ...rarely });
  await equalTo(a, old);
  const b = await start(today, { peers: [a.address], ...rarely });
  await equalTo(b, a);

  // Nobody compares now, so these arrive as pushes.
  b.set('new', 1);
  b.set('again', 9);
  await expect.poll(() => Object.fromEntries(old)).toEqual({ new: 1, again: 9 });
  b.delete('again');
  b.set('again', 2);
  b.set('bytes', Uint8Array.of(1));
  await expect.poll(() => Object.fromEntries(old)).toEqual({ new: 1 });

  old.setPeers([a.address]);
  old.set('old', 1);
  old.delete('new');
  await expect.poll(() => Object.fromEntries(b)).toEqual({ old: 1, again: 2, bytes: Uint8Array.of(1) });
  await equalTo(old, a);
  await equalTo(await start(today, { peers: [old.address] }), old);
  expect([Object.fromEntries(old), reports]).toEqual([{ old: 1 }, []]);
});
