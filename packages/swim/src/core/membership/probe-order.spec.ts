import { describe, expect, test } from 'vitest';
import { Random } from '@engram/kernel';
import { id } from '../../../test/swim-fixtures.js';
import { ProbeOrder } from './probe-order.js';

function listOf(count: number, seed = 7): ProbeOrder {
  const list = new ProbeOrder(Random.fromSeed(seed));
  for (let i = 0; i < count; i++) list.add(id(`n${i}`));
  return list;
}
const take = (list: ProbeOrder, count: number): (string | undefined)[] =>
  Array.from({ length: count }, () => list.next());
const all = (count: number): string[] => Array.from({ length: count }, (_, i) => `n${i}`).sort();

test('an empty list has no next member, and a member that is added later is served', () => {
  const list = listOf(0);
  expect(take(list, 3)).toEqual([undefined, undefined, undefined]);
  list.add(id('n0'));
  expect(list.next()).toBe('n0');
});

test('each round serves every member once', () => {
  const list = listOf(20);
  for (let round = 0; round < 5; round++) expect(take(list, 20).sort()).toEqual(all(20));
});

test('rounds differ in order', () => {
  const list = listOf(20);
  expect(take(list, 20)).not.toEqual(take(list, 20));
});

test('a new member is served in the current round', () => {
  const list = listOf(10);
  const before = take(list, 4);
  list.add(id('n10'));
  expect([...before, ...take(list, 7)].sort()).toEqual(all(11));
});

describe('a member that is removed', () => {
  test.each(['before its turn', 'after its turn'])('%s does not drop any other member from the round', (when) => {
    const list = listOf(10);
    const before = take(list, 5) as string[];
    const gone =
      when === 'after its turn' ? (before[2] as string) : (all(10).find((name) => !before.includes(name)) as string);
    list.remove(id(gone));
    const after = take(list, when === 'after its turn' ? 5 : 4);
    expect([...new Set([...before, ...after, gone])].sort()).toEqual(all(10));
    expect(after).not.toContain(gone);
  });
});

test('a prioritized member comes first, once, and only while it is listed', () => {
  const list = listOf(10);
  list.prioritize(id('n3'));
  list.prioritize(id('n3'));
  list.prioritize(id('unknown'));
  expect(list.next()).toBe('n3');
  expect(take(list, 10).sort()).toEqual(all(10));
});

test('a member that is prioritized all the time leaves every third turn to the round', () => {
  const list = listOf(10);
  const served = Array.from({ length: 30 }, () => {
    list.prioritize(id('n3'));
    return list.next();
  });
  expect(served.filter((_, turn) => turn % 3 < 2)).toEqual(Array(20).fill('n3'));
  expect(served.filter((_, turn) => turn % 3 === 2).sort()).toEqual(all(10));
});

test('at most 64 members are prioritized at a time', () => {
  const list = listOf(200);
  for (let i = 0; i < 200; i++) list.prioritize(id(`n${i}`));
  expect(take(list, 64)).toEqual(Array.from({ length: 64 }, (_, i) => `n${i}`));
  expect(take(list, 200).sort()).toEqual(all(200));
});
