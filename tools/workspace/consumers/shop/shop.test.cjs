const { mkdtempSync, rmSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { generateKey } = require('@engram/swim');
const { startShop } = require('./shop.cjs');

const directory = mkdtempSync(join(tmpdir(), 'shop-'));
const tenants = ['ann', 'bob', 'cem', 'dea'];
const timeoutMs = 60_000;
let shop;

async function call(tenant, method, path, body) {
  const headers = { tenant, 'content-type': 'application/json' };
  return (await fetch(shop.url + path, { method, headers, body: JSON.stringify(body) })).json();
}

beforeAll(async () => {
  shop = await startShop({ name: 'only', directory, key: generateKey() });
  await call('ann', 'GET', '/ready');
}, timeoutMs);

afterAll(async () => {
  await shop?.stop();
  rmSync(directory, { recursive: true });
}, timeoutMs);

test(
  'each tenant finds its own products, the cheapest first',
  async () => {
    for (const tenant of tenants) {
      await call(tenant, 'PUT', '/products/coffee', { price: 4 });
      await call(tenant, 'PUT', '/products/tea', { price: 3 });
    }
    const found = await Promise.all(tenants.map((tenant) => call(tenant, 'GET', '/products')));
    expect(found.map((hits) => hits.map(({ sku }) => sku))).toEqual(
      tenants.map((tenant) => [`${tenant}/tea`, `${tenant}/coffee`]),
    );
  },
  timeoutMs,
);

test(
  'orders that arrive at once get different numbers, each for its own tenant',
  async () => {
    const orders = await Promise.all(tenants.map((tenant) => call(tenant, 'POST', '/orders')));
    expect(orders.map(({ tenant }) => tenant)).toEqual(tenants);
    expect(orders.map(({ number }) => number).sort()).toEqual([1, 2, 3, 4]);
  },
  timeoutMs,
);
