const { once } = require('node:events');
const shop = require('./shop.cjs');

test('a user logs in and orders', async () => {
  const server = shop.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const post = (path, headers) =>
    fetch(`http://127.0.0.1:${server.address().port}/api/${path}`, { method: 'POST', headers });
  const login = await post('login');
  await login.json();
  const cookie = login.headers.get('set-cookie');
  for (let count = 0; count < 5; count++) expect((await (await post('orders', { cookie })).json()).user).toBe('ann');
  server.close();
}, 60_000);
