import { expect, test } from 'vitest';
import { GossipWorld, type Note } from '../../test/gossip-world.js';

const note = (text: string, version = 1): Note => ({ version, text });

/** Lets time pass, and returns how long it took until the condition held. */
function seconds(world: GossipWorld, most: number, until: () => boolean): number {
  let passed = 0;
  for (; passed < most && !until(); passed++) world.world.run({ untilMs: world.world.nowMs + 1_000 });
  return passed;
}

/** `GOSSIP_SEEDS=1..100 npm test -w @engram/gossip` runs a hundred. */
const [first = 1, last = first] = (process.env['GOSSIP_SEEDS'] ?? '1').split('..').map(Number);
const seeds = Array.from({ length: last - first + 1 }, (_, index) => first + index);

test.each(seeds)(
  'after a split of a hundred processes all are equal within a minute, although a fifth of the messages is lost (seed %i)',
  (seed) => {
    const world = new GossipWorld({ seed, nodes: 100, loss: 0.2 });
    for (const [index, process] of world.processes.entries())
      for (let count = 0; count < 2; count++) process.write(`${index}/${count}`, note('a note of some length'));
    expect(seconds(world, 60, () => world.areEqual)).toBeLessThan(60);
    expect(world.processes[7]!.notes.size).toBe(200);
    expect(world.reports).toEqual([]);
  },
);
