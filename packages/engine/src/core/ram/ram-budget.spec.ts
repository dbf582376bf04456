import { expect, test } from 'vitest';
import { isNearlyFull, RamBudget, type RamLimitKind, type RamStep } from './ram-budget.js';

/** A budget with a limit of 100 bytes, on which a collection frees nothing. */
function budgetOf(kind: RamLimitKind = 'cgroup') {
  const budget = new RamBudget();
  const observe = (usedBytes: number, dataBytes = usedBytes, unindexed = 0, nowMs = 0): RamStep => {
    const observation = { readings: [{ kind, limitBytes: 100, usedBytes }], dataBytes, unindexed, nowMs };
    const step = budget.observe(observation);
    return step.kind === 'collect' ? budget.observe(observation) : step;
  };
  const levelAt = (usedBytes: number, dataBytes = 50): string => (observe(usedBytes, dataBytes), budget.level);
  return { budget, observe, levelAt };
}

test('a level ends below the share at which it began', () => {
  const { levelAt } = budgetOf();
  expect([69, 70, 66, 79, 80, 76, 74, 64].map((used) => levelAt(used)).join(' ')).toBe(
    'ok low low low full full low ok',
  );
});

test('garbage is collected before it can worsen the level, and not again without growth', () => {
  const budget = new RamBudget();
  const stepAt = (usedBytes: number): string =>
    budget.observe({ readings: [{ kind: 'heap', limitBytes: 100, usedBytes }], dataBytes: 1, unindexed: 0, nowMs: 0 })
      .kind;
  expect([stepAt(60), stepAt(95), stepAt(40), budget.level]).toEqual(['none', 'collect', 'none', 'ok']);
  expect([81, 81, 82, 84, 86, 86, 87].map(stepAt).join(' ')).toBe('collect none none none collect none none');
});

test('a full node takes as much as it has forgotten, although its readings stay', () => {
  const { levelAt } = budgetOf();
  expect([1_000, 990, 940, 999, 1_000].map((data) => levelAt(82, data)).join(' ')).toBe('full full low low full');
});

test('a reading that rises while memories are forgotten does not stop the node before it holds as much as it did', () => {
  const { levelAt } = budgetOf();
  expect([levelAt(74, 1_000), levelAt(80, 750), levelAt(81, 999), levelAt(81, 1_000)].join(' ')).toBe(
    'low low low full',
  );
});

test('if the forgotten RAM is not used again, the readings stop the node', () => {
  const { levelAt } = budgetOf();
  expect([levelAt(82, 1_000), levelAt(82, 500), levelAt(90, 600)]).toEqual(['full', 'low', 'full']);
});

test('a reading that stays after a drop causes no further drop, and the dropped RAM counts as room', () => {
  const { budget, observe } = budgetOf();
  expect(observe(91)).toEqual({ kind: 'drop', bytes: expect.closeTo(11) });
  budget.dropped(30, 0);
  expect(observe(91, 91, 1, 1_000)).toEqual({ kind: 'none' });
  expect(observe(91, 91, 1, 2_000)).toEqual({ kind: 'rebuild', bytes: 24 });
  expect([budget.level, observe(94, 94, 1, 3_000).kind]).toEqual(['full', 'drop']);
});

test('each rebuild that does not last doubles the pause', () => {
  const { budget, observe } = budgetOf();
  let nowMs = 0;
  const pauses = [1, 2, 3].map(() => {
    observe(95, 50, 0, nowMs);
    budget.dropped(50, nowMs);
    const from = nowMs;
    while (observe(45, 50, 1, nowMs).kind !== 'rebuild') nowMs += 1_000;
    budget.rebuilding(30);
    return nowMs - from;
  });
  expect(pauses).toEqual([2_000, 4_000, 8_000]);
});

test('the limit of the heap does not bound the size of a rebuilt index, but a full heap delays it', () => {
  const { observe } = budgetOf('heap');
  expect([observe(81, 50, 1), observe(50, 50, 1)]).toEqual([{ kind: 'none' }, { kind: 'rebuild', bytes: Infinity }]);
});

test('a node is nearly full from 78 % of its tightest limit on', () => {
  const readings = (used: number) =>
    [1, used, 2].map((usedBytes) => ({ kind: 'cgroup', limitBytes: 1_000, usedBytes }) as const);
  expect([779, 780].map((used) => isNearlyFull(readings(used)))).toEqual([false, true]);
});

test('a node that lacks an index is low while it has room for other spaces, and full once it has none', () => {
  const { budget, observe } = budgetOf();
  observe(95, 50);
  const levels = [95, 40, 79, 80].map((used) => (observe(used, 50, 1), budget.level));
  expect(levels).toEqual(['full', 'low', 'low', 'full']);
});
