import fc from 'fast-check';
import { expect, test } from 'vitest';
import { ownersOf } from './owners.js';

const members = fc.uniqueArray(fc.string({ minLength: 1, maxLength: 8 }), { minLength: 1, maxLength: 12 });

test('the owners depend neither on the order of the members nor on duplicates', () => {
  fc.assert(
    fc.property(
      members.chain((names) => fc.tuple(fc.constant(names), fc.shuffledSubarray(names, { minLength: names.length }))),
      fc.string(),
      fc.integer({ min: 1, max: 12 }),
      ([names, shuffled], key, count) => {
        const owners = ownersOf(key, names, count);
        expect(ownersOf(key, [...shuffled, ...names], count)).toEqual(owners);
        expect(new Set(owners).size).toBe(Math.min(count, names.length));
      },
    ),
  );
});

test('a member that joins or leaves does not change the order of the others', () => {
  fc.assert(
    fc.property(members, fc.string(), fc.string({ minLength: 9, maxLength: 9 }), (names, key, joined) => {
      const [before, after] = [ownersOf(key, names, names.length), ownersOf(key, [...names, joined], names.length + 1)];
      expect(after.filter((name) => name !== joined)).toEqual(before);
    }),
  );
});

test('a sixth member takes about a sixth of the keys, and every member has its share', () => {
  const five = ['a', 'b', 'c', 'd', 'e'];
  const keys = Array.from({ length: 6_000 }, (_, i) => `user:${i}`);
  const owners = keys.map((key) => ownersOf(key, [...five, 'f'])[0]);
  const moved = keys.filter((key, i) => ownersOf(key, five)[0] !== owners[i]);
  expect(moved.length).toBe(owners.filter((owner) => owner === 'f').length);
  for (const name of [...five, 'f']) expect(owners.filter((owner) => owner === name).length / 1_000).toBeCloseTo(1, 0);
});

test('a key has no owner without members, and a single name is not accepted as a list', () => {
  expect(ownersOf('user:42', [])).toEqual([]);
  expect(() => ownersOf('user:42', 'ann')).toThrow('members are a list of names');
  expect(() => ownersOf(42 as never, ['ann'])).toThrow('a key is text, not 42');
});

test('objects with a name own the same keys as their names', () => {
  fc.assert(
    fc.property(members, fc.string(), (names, key) => {
      const objects = names.map((name) => ({ name, state: 'alive' }));
      expect(ownersOf(key, objects, 3)).toEqual(ownersOf(key, names, 3).map((name) => ({ name, state: 'alive' })));
    }),
  );
});

test('numbers and URLs are hashed as their text', () => {
  const urls = ['http://a/', 'http://b/', 'http://c/'];
  expect(ownersOf('k', urls.map((url) => new URL(url)) as never, 3).map(String)).toEqual(ownersOf('k', urls, 3));
  expect(ownersOf('k', [1, 2, 3] as never, 3).map(String)).toEqual(ownersOf('k', ['1', '2', '3'], 3));
});

test.each([[{ id: 'ann' }], [{ name: 7 }], [null], [undefined], [Number.NaN], [['ann', {}]], [Promise.resolve('ann')]])(
  'a member %o is refused',
  (member) =>
    expect(() => ownersOf('k', ['bob', member] as never)).toThrow('a member is a name, or an object with a name'),
);

test('a view that is no list, and a negative count, are refused', () => {
  expect(() => ownersOf('k', { reachable: [] } as never)).toThrow('members are a list, such as');
  expect(() => ownersOf('k', ['ann'], -1)).toThrow('count is a number of owners');
});
