const { sessionStore } = require('@engram/cluster/express-session');
const { cluster, nextOrder } = require('./orders.cjs');

const sessions = { secret: 'secret'.repeat(6), cookie: { secure: false }, store: sessionStore(cluster) };

require('fastify')()
  .register(require('@fastify/cookie'))
  .register(require('@fastify/session'), sessions)
  .post('/api/login', async ({ session }) => (session.user = 'ann'))
  .post('/api/orders', async ({ session }) => ({ user: session.user, order: await nextOrder() }))
  .listen({ port: process.env.PORT, host: '127.0.0.1' });
