/** One process of an Express application with a rate limit and sessions. It reports its port, and stalls when it is told to. */
import type { AddressInfo } from 'node:net';
import express from 'express';
import { rateLimit, type Store as Limits } from 'express-rate-limit';
import session from 'express-session';
import type { Backend } from './lab.js';

const backend: Backend = JSON.parse(process.argv[2]!);
const cell = new Int32Array(new SharedArrayBuffer(4));
/** Holds the event loop without using a core, as if each process had its own. */
const block = (ms: number): unknown => Atomics.wait(cell, 0, 0, ms);

async function openStores(): Promise<readonly [Limits, session.Store]> {
  if (typeof backend === 'string') {
    const client = await (await import('redis')).createClient({ url: backend }).connect();
    return [
      new (await import('rate-limit-redis')).RedisStore({
        sendCommand: (...words: string[]) => client.sendCommand(words),
      }),
      new (await import('connect-redis')).RedisStore({ client }),
    ];
  }
  const cluster = (await import('@engram/cluster')).openCluster(backend);
  await cluster.ready();
  return [
    (await import('@engram/cluster/express-rate-limit')).rateLimitStore(cluster, 'pages'),
    (await import('@engram/cluster/express-session')).sessionStore(cluster),
  ];
}

const [limits, sessions] = await openStores();
const app = express()
  .use(
    rateLimit({ limit: 100_000, windowMs: 900_000, keyGenerator: (request) => request.get('x-user')!, store: limits }),
  )
  .use(
    session({
      secret: 'bench',
      resave: false,
      saveUninitialized: false,
      cookie: { maxAge: 86_400_000 },
      store: sessions,
    }),
  )
  .get('/login', (request, response) => {
    Object.assign(request.session, { user: request.get('x-user'), profile: 'p'.repeat(160) });
    response.json({});
  })
  .get('/page/:blockMs/:changes', (request, response) => {
    const { user } = request.session as { user?: string };
    if (request.params.changes === 'true') Object.assign(request.session, { changedAt: performance.now() });
    if (request.params.blockMs !== '0') block(Number(request.params.blockMs));
    response.status(user === request.get('x-user') ? 200 : 401).json({ user });
  });
const server = app.listen(0, '127.0.0.1', () => process.send!((server.address() as AddressInfo).port));
server.keepAliveTimeout = 0;
process.on('message', block).on('disconnect', () => process.exit());
