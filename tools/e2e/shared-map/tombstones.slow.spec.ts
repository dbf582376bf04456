/** The bound on the tombstones of a map without a merge, at its real size. */
import { openSharedMap } from '@engram/gossip';
import { expect, test } from 'vitest';
import { World } from './world.js';

test('the file shrinks to the latest tombstones, and an old directory opens without the deleted keys', async () => {
  const world = new World(1, 2);
  const open = (index: number) => world.settle(openSharedMap<number>(world.optionsOf(index)));
  const map = await open(0);
  const away = await open(1);
  const forEachKey = async (visit: (key: string) => unknown) => {
    for (let at = 0; at < 30_000; at++) {
      visit(`key ${at}`);
      if (at % 500 === 0) await world.run(20);
    }
  };
  await forEachKey((key) => map.set(key, 1));
  await world.run(5_000);
  expect(away.size).toBe(30_000);
  world.machines[1]!.isCutOff = true;
  away.set('offline', 1);
  await world.settle(away.saved());
  world.crash(1);

  await forEachKey((key) => map.delete(key));
  await world.run(65_000);
  const [file] = world.machines[0]!.files.values();
  expect(file!.text.split('\n').length).toBeLessThan(20_000);

  world.machines[1]!.isCutOff = false;
  const revived: string[] = [];
  map.on('change', ({ key }) => revived.push(key));
  expect([...(await open(1)).keys()]).toEqual(['offline']);
  await world.run(5_000);
  expect(revived).toEqual(['offline']);
});
