const { rateLimitStore } = require('@engram/cluster/express-rate-limit');
const { sessionStore } = require('@engram/cluster/express-session');
const express = require('express');
const { rateLimit } = require('express-rate-limit');
const session = require('express-session');
const { cluster, nextOrder } = require('./orders.cjs');

const loaded = crypto.randomUUID();

module.exports = express()
  .use(rateLimit({ limit: 100_000, validate: { xForwardedForHeader: false }, store: rateLimitStore(cluster, 'api') }))
  .use(session({ secret: 'secret', resave: false, saveUninitialized: false, store: sessionStore(cluster) }))
  .post('/api/login', (request, response) => response.json((request.session.user = 'ann')))
  .post('/api/orders', async (request, response) => {
    const order = await cluster.lock('till', nextOrder);
    response.json({ user: request.session.user, order, loaded, pid: process.pid, ...cluster.metrics() });
  });
