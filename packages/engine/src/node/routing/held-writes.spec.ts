import { expect, test } from 'vitest';
import { HeldWrites } from './held-writes.js';

function heldWrites() {
  const world = { nowMs: 0, epoch: 1 };
  const limits = { writesMax: 2, bytesMax: 100 };
  const held = new HeldWrites(
    () => world.nowMs,
    () => world.epoch,
    limits,
  );
  return { world, held };
}

test('a write waits until only the time for a last attempt is left', () => {
  const { world, held } = heldWrites();
  const hold = held.begin(0, 5_000);
  world.nowMs = 4_300;
  expect([hold.allows(100), hold.allows(200)]).toEqual([true, false]);
});

test('writes beyond the limits of number and bytes do not wait until others have ended', () => {
  const { held } = heldWrites();
  const [large, tooLarge, small, third] = [60, 60, 1, 1].map((bytes) => held.begin(0, 5_000, () => bytes));
  expect([large, tooLarge, small, third, large].map((hold) => hold!.allows(1))).toEqual([
    true,
    false,
    true,
    false,
    true,
  ]);
  large!.end('written');
  expect(tooLarge!.allows(1)).toBe(true);
});

test.each<[string, (parts: ReturnType<typeof heldWrites>) => unknown]>([
  ['a write succeeds', ({ held }) => held.begin(0, 5_000).end('written')],
  ['its assignment changes', ({ world }) => (world.epoch += 1)],
  ['no write has failed for a while', ({ world }) => (world.nowMs += 10_000)],
])('a partition for which a write has waited in vain holds no more, until %s', (_title, change) => {
  const { world, held } = heldWrites();
  const first = held.begin(0, 5_000);
  world.nowMs = 4_500;
  first.end('no-primary');
  expect(held.begin(0, 5_000).allows(1)).toBe(false);
  expect(held.begin(1, 5_000).allows(1)).toBe(true);
  change({ world, held });
  expect(held.begin(0, 5_000).allows(1)).toBe(true);
});
