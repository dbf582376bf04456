import { setImmediate as nextTurn } from 'node:timers/promises';
import { Random } from '@engram/kernel';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createSearch } from '../index.js';

const byPrice = (a, b) => a.price - b.price;
const key = ({ sku }) => sku;

async function skusOf(replicas, limit, order = byPrice): Promise<string> {
  const shards = Object.fromEntries(replicas.map((replica, at) => [at, { replicas: [replica] }]));
  const { hits } = await createSearch({ shards, order, key })('tea', { limit });
  return hits.map(key).join('');
}

test('products without a price come last, and cause one warning', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  onTestFinished(() => warn.mockRestore());
  const prices = { z: -Infinity, y: 1, x: 2, w: 3, v: 4, u: 5, s: Infinity, t: Infinity, a: undefined, b: NaN };
  const products = Object.entries(prices).map(([sku, price]) => ({ sku, price }));
  const random = Random.fromSeed(1);
  for (let run = 0; run < 50; run++) {
    const replicas = random.shuffle(products).map((product) => async () => [product]);
    expect(await skusOf(replicas, 20)).toBe('zyxwvustab');
  }
  expect(warn.mock.calls.filter(([, { code }]) => code === 'ENGRAM_INCOMPARABLE_HITS')).toHaveLength(1);
});

test('a product without a price stays in its category', async () => {
  const products = [
    { sku: 'b', category: 2, price: 1 },
    { sku: 'a', category: 1 },
    { sku: 'c', category: 1, price: 9 },
  ];
  const order = (a, b) => a.category - b.category || a.price - b.price;
  expect(await skusOf([async () => products], 4, order)).toBe('cab');
});

test('an answer that ends at the limit must have the products without a price last', async () => {
  const [priced, unpriced] = [{ sku: 'p', price: 1 }, { sku: 'u' }];
  expect(await skusOf([async () => [priced, unpriced]], 2)).toBe('pu');
  await expect(skusOf([async () => [unpriced, priced]], 2)).rejects.toThrow('sorts otherwise than `order`');
});

test('a product without a price neither ends a stream nor displaces a product that has one', async () => {
  const first = async () => [{ sku: 'x', price: 1 }, { sku: 'a' }, { sku: 'c', price: 9 }, { sku: 'z', price: 2 }];
  async function* second() {
    await nextTurn();
    yield { sku: 'b' };
    await nextTurn();
    yield { sku: 'y', price: 3 };
  }
  expect(await skusOf([first, second], 3)).toBe('xzy');
});

test('a search in which no two hits compare fails, and names the order', async () => {
  const replicas = ['b', 'a'].map((sku, at) => async () => [{ sku, price: new Date(at).toJSON() }]);
  await expect(skusOf(replicas, 1)).rejects.toMatchObject({
    code: 'invalid_options',
    message: expect.stringMatching(/^option order gave NaN for all hits, such as .a. and .b./),
  });
});

test.each([
  ['no hit', [], ''],
  ['one hit', [{ sku: 'a' }], 'a'],
  ['one hit of two shards', [{ sku: 'a' }, { sku: 'a' }], 'a'],
  ['one hit with a price', [{ sku: 'a' }, { sku: 'b' }, { sku: 'c', price: 1 }], 'cab'],
  [
    'infinite prices that differ',
    [
      { sku: 'a', price: Infinity },
      { sku: 'b', price: -Infinity },
    ],
    'ba',
  ],
])('a search with %s has a result', async (_, products, expected) => {
  expect(await skusOf([async () => [], ...products.map((product) => async () => [product])], 3)).toBe(expected);
});

test('a stream goes on although no hit of its first shard has a price', async () => {
  const shards = {
    first: { replicas: [async () => [{ sku: 'a' }, { sku: 'b' }]] },
    second: { replicas: [() => nextTurn([{ sku: 'c', price: 1 }])] },
  };
  const results = [];
  for await (const { hits } of createSearch({ shards, order: byPrice, key }).stream('tea', { limit: 3 }))
    results.push(hits.map(key).join(''));
  expect(results).toEqual(['ab', 'cab']);
});

test('an order that forgets its result fails, and one that finds only ties does not', async () => {
  const replicas = ['b', 'a'].map((sku) => async () => [{ sku, price: 1 }]);
  await expect(skusOf(replicas, 2, (a, b) => void (a.price - b.price))).rejects.toThrow('returned nothing');
  expect(await skusOf(replicas, 2)).toBe('ab');
});
