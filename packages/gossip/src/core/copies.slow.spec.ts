/** Rollouts without files, under loss and stalls. `MAP_SEEDS=500` runs more seeds. */
import { expect, test } from 'vitest';
import { seeds } from '../../../../tools/testing/test-tier.js';
import { CopyWorld, keysOf } from '../../test/copy-world.js';

const count = Number(process.env['MAP_SEEDS'] ?? 20);

test.each(seeds(...Array.from({ length: count }, (_, seed) => seed)))(
  'every map opens with the first keys, and a confirmed handover loses no write: seed %i',
  (seed) => {
    const world = new CopyWorld(seed);
    const { random, running } = world;
    const peers = ['a', 'b', 'c', 'd', 'e'];
    const first = keysOf(random.pick([1, 40, 600]));
    world.open('a', { peers, stored: first });
    world.lossRate = random.pick([0, 0.02, 0.1]);
    const staying = new Set(['a']);
    world.every(random.pick([7, 100]), () => {
      if (staying.size > 0) running.get(random.pick([...staying])).set('hot', world.nowMs);
    });
    const lacking = (name, keys) => keys.filter(([key]) => running.get(name).records.value(key) === undefined);
    for (let round = 0; round < 5; round++) {
      const leaving = random.pick([...staying]);
      const old = running.get(leaving);
      old.busyUntilMs = world.nowMs + random.pick([0, 0, 2_500]);
      const names = peers.filter((name) => !running.has(name)).slice(0, 1 + random.below(2));
      for (const name of names) world.start(name, { peers, stored: first.slice(0, random.pick([0, 0, 30])) });
      if (random.chance(0.5)) world.until(() => names.every((name) => running.get(name).opening));
      else world.run(random.below(30));

      const own = keysOf(random.pick([1, 300]), `round ${round}`);
      for (const [key, value] of own) old.set(key, value);
      const openers = names.map((name) => running.get(name));
      staying.delete(leaving);
      const { heir } = world.close(leaving);
      expect(heir).toBeDefined();
      expect(lacking(heir, [...first, ...own])).toEqual([]);
      world.until(() => openers.every(({ opening }) => opening));
      for (const name of names) expect(lacking(name, first)).toEqual([]);
      for (const name of names) staying.add(name);
    }
  },
);
