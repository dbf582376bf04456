import { EngramError } from '@engram/kernel';
import { nextVersion, slotOfKey } from '@engram/memory/internal/node';
import { expect, test } from 'vitest';
import { KeyOrder } from './key-order.js';

const puts = (...keys: string[]) =>
  keys.map((key) => ({ space: 'notes', content: key, tags: [], metadata: { 'engram.key': key } }));

test('a group waits only for the groups with which it shares a key', async () => {
  const order = new KeyOrder();
  const begun: string[] = [];
  let finishFirst;
  const first = order.store(puts('a', 'b'), () => new Promise((resolve) => (finishFirst = resolve)));
  const others = ['b', 'c'].map((key) => order.store(puts(key), async () => (begun.push(key), [])));
  await others[1];
  expect(begun).toEqual(['c']);
  finishFirst([]);
  await Promise.all([first, ...others]);
  expect(begun).toEqual(['c', 'b']);
});

test.each([
  [true, 'unavailable', ['refused', 'stored']],
  [true, 'invalid_argument', ['stored', 'stored']],
  [false, 'unavailable', ['stored', 'stored']],
])(
  'if a request is repeatable (%s) and a put gets %s, its key and another are then %j',
  async (repeats, code, after) => {
    const order = new KeyOrder(repeats);
    await order.store(puts('a'), async () => [{ outcome: 'refused', error: new EngramError(code, 'No.') }]);
    const results = await Promise.all(
      ['a', 'b'].map((key) => order.store(puts(key), async () => [{ outcome: 'stored' }])),
    );
    expect(results.flat().map(({ outcome }) => outcome)).toEqual(after);
  },
);

test.each([
  [[2, 1], 'refused'],
  [[1, 2], 'already-stored'],
])('if two groups have stored a key before, in the epochs %j, the second is %s', async (epochs, outcome) => {
  const order = new KeyOrder(true);
  const storedIn = (epoch) => ({
    outcome: 'already-stored',
    memory: { id: nextVersion(slotOfKey('a'), undefined, epoch, 1n) },
  });
  const results = await Promise.all(epochs.map((epoch) => order.store(puts('a'), async () => [storedIn(epoch)])));
  expect(results.flat()).toMatchObject([{ outcome: 'already-stored' }, { outcome }]);
});
