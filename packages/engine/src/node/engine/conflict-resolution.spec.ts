import { expect, test } from 'vitest';
import { operationsOf } from './conflict-resolution.js';

const [memory, ...others] = ['tea', 'milk', 'water'].map((content) => ({
  space: 'notes',
  id: 'menu',
  content,
  tags: [],
  confidence: 1,
  whenMs: 0,
  storedAtMs: 0,
}));

/** Resolves a conflict by `first`, and returns a function that resolves it again. */
function resolvedBy(first: number, { isForgotten = false } = {}) {
  const resolve = (store, choice) => operationsOf(store, 'notes', 'menu', { strategy: 'manual', choice }, 9);
  const done = resolve({ conflict: () => ({ memory, others }), lookup: () => ({ kind: 'absent' }) }, first);
  const lookup = () => (isForgotten ? { kind: 'forgotten', atMs: 9 } : { kind: 'memory', memory: done[0].memory });
  return (choice?: number) => resolve({ conflict: () => done.at(-1), lookup }, choice);
}

const refusal = expect.objectContaining({ code: 'precondition_failed' });

test.each([0, 1, 2])('the choice %i can be repeated, and any other is refused', (first) => {
  const again = resolvedBy(first);
  expect(again(first)).toEqual([]);
  for (const other of [0, 1, 2, 3, undefined]) if (other !== first) expect(() => again(other)).toThrow(refusal);
});

test('a choice can be repeated after the memory that it made was forgotten', () => {
  const again = resolvedBy(2, { isForgotten: true });
  expect(again(2)).toEqual([]);
  expect(() => again(0)).toThrow(refusal);
});

/** The operations of a strategy while `menu.2` has a memory. */
function beside(second, strategy, nowMs, conflict = { memory, others }) {
  const lookup = (_, id) => (second && id === 'menu.2' ? { kind: 'memory', memory: second } : { kind: 'absent' });
  return operationsOf({ conflict: () => conflict, lookup }, 'notes', 'menu', { strategy, choice: 1 }, nowMs);
}

test.each(['manual', 'keep_both'])('undoing %s leaves an identical memory that a user has stored', (strategy) => {
  const own = { ...others[0], id: 'menu.2', storedAtMs: 5 };
  const decided = beside(own, strategy, 9).at(-1);
  expect(beside(own, 'undo', 10, decided).map(({ id }) => id)).not.toContain('menu.2');
});

test.each(['manual', 'keep_both', 'merge'])('a half-written %s reuses its copy when it is repeated', (strategy) => {
  const first = beside(undefined, strategy, 9);
  expect(beside(first[0].memory, strategy, 10).at(-1).decision.made).toEqual(first.at(-1).decision.made);
});
