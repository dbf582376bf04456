/** One process of an Express application with a rate limit and sessions. It reports its port, and stalls when it is told to. */
import { randomUUID } from 'node:crypto';
import type { AddressInfo } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import express from 'express';
import { rateLimit, type Store as Limits } from 'express-rate-limit';
import session from 'express-session';
import type { Backend } from './lab.js';

const backend: Backend = JSON.parse(process.argv[2]!);
const cell = new Int32Array(new SharedArrayBuffer(4));
/** Holds the event loop without using a core, as if each process had its own. */
const block = (ms: number): unknown => Atomics.wait(cell, 0, 0, ms);

/** The function takes a lock and releases it. */
type Stores = readonly [Limits, session.Store, (name: string) => Promise<unknown>];

/** If this Redis syncs each write, sessions and locks also wait for a replica. `WAIT` blocks, so they get their own connection. */
async function openRedis(url: string): Promise<Stores> {
  const client = await (await import('redis')).createClient({ url }).connect();
  const isSynced = (await client.configGet('appendfsync'))['appendfsync'] === 'always';
  const writer = isSynced ? await client.duplicate().connect() : client;
  const kept = <Result>(write: Promise<Result>): Promise<Result> =>
    isSynced ? Promise.all([write, writer.wait(1, 0)]).then(([result]) => result) : write;
  const forSessions = {
    get: client.get.bind(client),
    expire: client.expire.bind(client),
    set: (...words: Parameters<typeof writer.set>) => kept(writer.set(...words)),
    del: (keys: string[]) => kept(writer.del(keys)),
  };
  const release = await writer.scriptLoad(
    'return redis.call("get", KEYS[1]) == ARGV[1] and redis.call("del", KEYS[1])',
  );
  return [
    new (await import('rate-limit-redis')).RedisStore({
      sendCommand: (...words: string[]) => client.sendCommand(words),
    }),
    new (await import('connect-redis')).RedisStore({ client: forSessions }),
    async (name) => {
      const owner = randomUUID();
      while (!(await kept(writer.set(name, owner, { NX: true, PX: 10_000 })))) await pause(5);
      await kept(writer.evalSha(release, { keys: [name], arguments: [owner] }));
    },
  ];
}

async function openStores(): Promise<Stores> {
  if (typeof backend === 'string') return openRedis(backend);
  const cluster = (await import('@engram/cluster')).openCluster(backend);
  await cluster.ready();
  return [
    (await import('@engram/cluster/express-rate-limit')).rateLimitStore(cluster, 'pages'),
    (await import('@engram/cluster/express-session')).sessionStore(cluster),
    (name) => cluster.lock(name, () => undefined),
  ];
}

const [limits, sessions, lock] = await openStores();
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
  // As Passport logs a user in.
  .get('/login/:maxAge', (request, response, next) => {
    request.session.regenerate((error) => {
      if (error) return next(error);
      request.session.cookie.maxAge = Number(request.params.maxAge);
      Object.assign(request.session, { user: request.get('x-user'), profile: 'p'.repeat(160) });
      request.session.save((failure) => (failure ? next(failure) : response.json({})));
    });
  })
  .get('/page/:blockMs/:changes', (request, response) => {
    const { user } = request.session as { user?: string };
    if (request.params.changes === 'true') Object.assign(request.session, { changedAt: performance.now() });
    if (request.params.blockMs !== '0') block(Number(request.params.blockMs));
    response.status(user === request.get('x-user') ? 200 : 401).json({ user });
  })
  .get('/locked', (request, response, next) => {
    const { user } = request.session as { user?: string };
    lock(`cart:${user}`).then(() => response.status(user === request.get('x-user') ? 200 : 401).json({ user }), next);
  });
const server = app.listen(0, '127.0.0.1', () => process.send!((server.address() as AddressInfo).port));
server.keepAliveTimeout = 0;
process.on('message', block).on('disconnect', () => process.exit());
