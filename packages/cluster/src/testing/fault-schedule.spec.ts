import { Random } from '@engram/kernel';
import { expect, test } from 'vitest';
import { faultKinds, randomFaults } from './fault-schedule.js';

const span = { nodes: ['a', 'b', 'c'], fromMs: 1_000, untilMs: 5_000, everyMs: 300, lastsMsMax: 2_000 };
const drawn = (options) => randomFaults(Random.fromSeed(1), { ...span, ...options });

test.each(faultKinds)('faults of the kind %s come in order, and end within their time', (kind) => {
  const faults = drawn({ kinds: [kind] });
  const count = (...kinds) => faults.filter((fault) => kinds.includes(fault.kind)).length;
  expect(faults[0].of).toBe(kind);
  expect(
    faults.filter(({ atMs, forMs = 0 }, at) => atMs < (faults[at - 1]?.atMs ?? 1_000) || atMs + forMs > 5_000),
  ).toEqual([]);
  expect([count('restart'), count('heal')]).toEqual([count('kill', 'stop'), count('partition', 'block', 'disturb')]);
});

test.each([1, 2])('at most %i nodes are down at once', (downMax) => {
  let down = 0;
  expect(Math.max(...drawn({ kinds: ['kill'], downMax }).map(({ kind }) => (down += kind === 'kill' ? 1 : -1)))).toBe(
    downMax,
  );
});

test.each([
  [undefined, { kind: 'kill', how: 'power' }, undefined],
  [1, { kind: 'stop' }, expect.any(String)],
])('one of the chosen disks is lost, or damaged with the chance %s', (damageChance, end, damage) => {
  const faults = drawn({ kinds: ['pause'], losesDisk: true, disks: ['b'], damageChance }).filter(({ of }) => !of);
  const [{ atMs }] = faults;
  expect(faults).toEqual([
    { atMs, node: 'b', ...end },
    { atMs: atMs + 1, node: 'b', kind: 'restart', storage: 'lost', damage },
  ]);
});
