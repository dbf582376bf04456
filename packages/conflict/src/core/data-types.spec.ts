import { describe, expect, test } from 'vitest';
import { Counter, ObservedMap, ObservedSet, Register } from '../index.js';

const text = (value: unknown): string => JSON.stringify(value);
const add = (cart: ObservedMap, actor: string, by: number): ObservedMap =>
  cart.update(actor, 'tea', Counter, (teas) => teas.increment(actor, by));

test('a key that is removed and added again starts from nothing, whichever old states arrive', () => {
  const old = add(ObservedMap.empty(), 'phone', 5);
  const removed = old.remove('phone', 'tea');
  expect([removed.merge(old).has('tea'), removed.get('tea', Counter)]).toEqual([false, undefined]);
  const again = add(removed, 'phone', 1).merge(old).merge(removed);
  expect(again.value).toEqual({ tea: 1 });
  expect(Counter.from(again.get('tea', Counter)!.toJSON()).decrement('phone').value).toBe(0);
  expect(again.merge(add(old, 'tablet', 2)).value).toEqual({ tea: 3 });
});

test('removed items, and removed keys without counters, leave only the version vector', () => {
  let [set, map] = [ObservedSet.empty<number>(), ObservedMap.empty()];
  for (let item = 0; item < 50; item += 1) {
    set = set.add('a', item).remove('a', item).merge(set);
    const updated = map.update('a', `${item}`, Register, (register) => register.write('a', item));
    map = updated.remove('a', `${item}`).merge(updated);
  }
  expect(set.toJSON()).toEqual({ type: 'ObservedSet', known: { a: 50 }, content: [] });
  expect(map.toJSON().content).toEqual([]);
});

test('values are copied, and compared whatever the order of their keys', () => {
  const item = { b: 1, a: [2] };
  const set = ObservedSet.empty().add('a', item);
  item.a.push(3);
  expect(set.has({ a: [2], b: 1 })).toBe(true);
  expect(text(set)).toBe(text(ObservedSet.empty().add('a', { a: [2], b: 1 })));
  const odd: unknown = JSON.parse('{"__proto__":{"x":1}}');
  expect(text(Register.from(Register.empty().write('a', odd).toJSON()).value)).toBe(text(odd));
});

test('a write replaces what it has seen even if its clock is behind, and concurrent writes are kept', () => {
  const first = Register.empty<string>().write('a', 'first', 100);
  const both = first
    .write('b', 'second', 2)
    .merge(first.write('c', 'third', 1))
    .merge(first);
  expect([both.value, both.values]).toEqual(['second', ['third', 'second']]);
});

test('replicas agree even if an actor has lost its state and writes again', () => {
  const [before, after] = [Register.empty().write('a', 'before', 1), Register.empty().write('a', 'after', 2)];
  expect([before.merge(after).value, after.merge(before).value]).toEqual(['after', 'after']);
});

test('the deepest map that can be made can be read', () => {
  const nest = (map: ObservedMap, depth: number): ObservedMap =>
    depth === 1 ? add(map, 'a', 1) : map.update('a', 'k', ObservedMap, (inner) => nest(inner, depth - 1));
  const deepest = nest(ObservedMap.empty(), 16).toJSON();
  expect(ObservedMap.from(deepest).toJSON()).toEqual(deepest);
  expect(() => nest(ObservedMap.empty(), 17)).toThrow('At most 16 maps');
  expect(() => ObservedMap.from({ ...deepest, content: [['k', 'ObservedMap', { a: 1 }, deepest.content]] })).toThrow(
    'must be at most 16',
  );
});

describe('from names what is malformed:', () => {
  const known = { a: 1 };
  test.each([
    [Counter, '{}', 'Counter must be an object, not "{}"'],
    [Counter, null, 'Counter must be an object, not null'],
    [Counter, Register.empty().toJSON(), 'Counter.type must be "Counter", not "Register"'],
    [Counter, { content: {} }, 'Counter.content must be an array'],
    [Counter, { content: [['a', -1, 0]] }, 'content[0][1] must be a whole number from 0'],
    [Counter, { content: [['a', 1, 0, 2, 0]] }, 'content[0][3] must be a whole number from 0 to 1, not 2'],
    [
      Counter,
      {
        content: [
          ['a', 1, 0],
          ['a', 2, 0],
        ],
      },
      'content[1][0] must be different',
    ],
    [ObservedSet, { known: [], content: [] }, 'known must be an object'],
    [ObservedSet, { known, content: [['tea', { a: 2 }]] }, 'must be an operation in "known", not 2'],
    [ObservedSet, { known, content: [['tea', {}]] }, 'must be at least 1'],
    [Register, { known, content: [['a', 1, null, 'tea']] }, 'content[0][2] must be a time'],
    [Register, { known, content: [null] }, 'content[0] must be an array of 4'],
    [ObservedMap, { known, content: [['tea', 'constructor', known, []]] }, 'the name of a data type'],
    [ObservedMap, { known, content: [['tea', 'Counter', known, [[7, 1, 0]]]] }, 'content[0][3][0][0] must be a text'],
  ])('%#', (type, json, message) => {
    const typed = typeof json === 'object' && json !== null ? { type: type.name, ...json } : json;
    expect(() => type.from(typed)).toThrow(message);
  });
});

test.each<[string, () => unknown]>([
  ['The first argument is the actor', () => Counter.empty().increment(2 as never)],
  ['whole numbers, not 0.5', () => Counter.empty().increment('a', 0.5)],
  ['cannot count more', () => Counter.empty().increment('a', Number.MAX_SAFE_INTEGER).increment('a')],
  ['The item is undefined', () => ObservedSet.empty().add('tea', undefined)],
  ['The time must be a number', () => Register.empty().write('a', 1, Number.NaN)],
  ['takes another Counter, not Register', () => Counter.empty().merge(Register.empty() as never)],
  ['Read JSON with Counter.from', () => Counter.empty().merge(Counter.empty().toJSON() as never)],
  ['A key is a text', () => ObservedMap.empty().remove('tea', undefined as never)],
  ['After the key comes its type', () => ObservedMap.empty().get('tea', undefined as never)],
  [
    'operations on the Counter that it is given',
    () => ObservedMap.empty().update('a', 'k', Counter, () => Counter.empty()),
  ],
])('a wrong argument is refused: %s', (message, call) => {
  expect(call).toThrow(message);
});
