/** Ordinary uses of popular packages in `simulateService`. Each returns something that depends on its clock or random numbers. */
const assert = require('node:assert/strict');
const { createHash } = require('node:crypto');
const { appendFileSync, readFileSync } = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');

const failsTwice =
  (tries = 0) =>
  async () => {
    if (++tries < 3) throw new Error('busy');
    return Date.now();
  };
const nanoids = ({ nanoid, customAlphabet }) => [nanoid(), nanoid(12), customAlphabet('abcdefghij', 20)()];
// Without an argument, v7 remembers its latest time in its module.
const uuids = ({ v4, v7 }) => [v4(), v7({}).slice(14)];

/**
 * By the name under which a package is installed. `ids` must be real again after a run, and `logs` must be on the timeline.
 * `use` gets the default export, if there is one, unless `isNamed` is set.
 */
const dependencies = {
  keyv: {
    version: '5.6.0',
    isNamed: true,
    async use({ Keyv }) {
      const cache = new Keyv();
      await cache.set('a', Date.now(), 1_000);
      const fresh = await cache.get('a');
      await sleep(1_100);
      return [fresh, await cache.get('a')];
    },
    check: ([fresh, late]) => fresh && !late,
  },
  'lru-cache': {
    version: '11.6.8',
    async use({ LRUCache }) {
      const cache = new LRUCache({ max: 9, ttl: 1_000 }).set('a', 1);
      await sleep(400);
      const leftMs = cache.getRemainingTTL('a');
      await sleep(700);
      return [leftMs, cache.get('a')];
    },
    check: ([leftMs, late]) => Math.round(leftMs) === 600 && !late,
  },
  pino: {
    version: '10.4.0',
    logs: true,
    use(pino) {
      const lines = [];
      pino(pino.destination({ sync: false })).info('logged line');
      pino().info('logged line');
      pino({ base: null }, { write: (line) => lines.push(line) }).info('paid');
      return lines;
    },
  },
  'p-retry': { version: '7.1.1', use: (retry) => retry(failsTwice(), { minTimeout: 100, randomize: true }) },
  croner: {
    version: '11.2.0',
    use: ({ Cron }) => new Promise((resolve) => new Cron('*/2 * * * * *', { maxRuns: 1 }, () => resolve(Date.now()))),
    check: (ms) => ms % 2_000 === 0,
  },
  jsonwebtoken: {
    version: '9.0.3',
    async use({ sign, verify }) {
      const token = sign({ user: 1 }, 'example', { expiresIn: 1 });
      verify(token, 'example');
      await sleep(1_100);
      return new Promise((resolve) => verify(token, 'example', (error) => resolve([token, error?.name])));
    },
    check: ([, error]) => error === 'TokenExpiredError',
  },
  uuid: { version: '14.0.3', ids: true, use: uuids },
  fastify: {
    version: '5.12.10',
    logs: true,
    async use(fastify) {
      const app = fastify({ logger: true }).post(
        '/',
        { schema: { body: { type: 'object' } } },
        async (request, reply) => {
          request.log.info('logged line');
          await sleep(request.body.ms);
          return { tookMs: reply.elapsedTime };
        },
      );
      const response = await app.inject({ method: 'POST', url: '/', body: { ms: 300 } });
      await app.close();
      return response.json();
    },
    check: ({ tookMs }) => Math.round(tookMs) === 300,
  },
  'express-rate-limit': {
    version: '8.7.6',
    isNamed: true,
    async use({ MemoryStore }) {
      const store = new MemoryStore();
      store.init({ windowMs: 1_000 });
      const hits = [];
      for (; hits.length < 3; await sleep(600)) hits.push({ ...(await store.increment('a')) });
      store.shutdown();
      return hits;
    },
    check: (hits) => hits.map(({ totalHits }) => totalHits).join() === '1,2,1',
  },
  'socket.io-adapter': {
    version: '2.5.9',
    async use({ ClusterAdapterWithHeartbeat }) {
      const sent = [];
      const adapter = new ClusterAdapterWithHeartbeat({ name: '/', server: {} }, { heartbeatInterval: 400 });
      adapter.doPublish = async ({ uid }) => void sent.push([uid, Date.now()]);
      adapter.init();
      await sleep(1_000);
      adapter.close();
      return sent;
    },
    check: ({ length }) => length === 4,
  },

  // The next ten are, by monthly downloads on npm, the first that a service calls itself and that use time or random numbers.
  // Build tools, and packages that do nothing without sockets, files or child processes, do not count.
  debug: {
    version: '4.4.3',
    logs: true,
    async use(debug) {
      const log = Object.assign(debug('shop'), { enabled: true });
      log('logged line');
      await sleep(250);
      log('logged line');
      return log.diff;
    },
    check: (ms) => ms === 250,
  },
  'form-data': { version: '4.0.7', ids: true, use: (FormData) => [new FormData().getBoundary()] },
  lodash: {
    version: '4.18.1',
    use: (_) => new Promise((resolve) => _.debounce(() => resolve([_.now(), _.shuffle(_.range(9))]), _.random(500))()),
  },
  nanoid: { version: '6.0.2', ids: true, use: nanoids },
  axios: {
    version: '1.23.0',
    use: (axios) =>
      axios
        .get('/', { adapter: ({ signal }) => sleep(60_000, {}, { signal }), signal: AbortSignal.timeout(300) })
        .catch(({ code }) => [code, Date.now()]),
    check: ([code]) => code === 'ERR_CANCELED',
  },
  async: {
    version: '3.2.6',
    use: ({ queue, retry }) => queue(async () => retry({ times: 3, interval: 200 }, failsTwice())).pushAsync('job'),
  },
  rxjs: {
    version: '7.8.2',
    use: (rx) => rx.lastValueFrom(rx.interval(100).pipe(rx.throttleTime(250), rx.timestamp(), rx.take(3))),
    check: ({ value }) => value === 6,
  },
  'tough-cookie': {
    version: '6.1.1',
    async use({ CookieJar }) {
      const jar = new CookieJar();
      const { creation } = await jar.setCookie('a=1; Max-Age=1', 'http://localhost/');
      await sleep(1_100);
      return [creation, await jar.getCookieString('http://localhost/')];
    },
    check: ([, late]) => late === '',
  },
  express: {
    version: '5.3.0',
    async use(express) {
      const app = express().post('/', express.json(), ({ body }, response) =>
        setTimeout(() => response.cookie('a', '1', { maxAge: 1_000 }).json(body), 100),
      );
      const { body, headers } = await require('light-my-request')(app, { method: 'POST', url: '/', body: [7] });
      return [body, headers.date, headers['set-cookie']];
    },
    check: ([body]) => body === '[7]',
  },
  retry: {
    version: '0.13.1',
    use(retry) {
      const [operation, work] = [retry.operation({ minTimeout: 100, randomize: true }), failsTwice()];
      return new Promise((resolve) => operation.attempt(() => work().then(resolve, (error) => operation.retry(error))));
    },
  },

  // Each of these releases has another kind of pool.
  'nanoid-3': { version: 'npm:nanoid@3.3.20', ids: true, use: nanoids },
  'nanoid-5': { version: 'npm:nanoid@5.1.16', ids: true, use: nanoids },
  'uuid-11': { version: 'npm:uuid@11.1.1', ids: true, use: uuids },
};

const digestOf = (value) => createHash('sha256').update(JSON.stringify(value)).digest();

/** Tests one package, which nothing has used yet, and appends its trace to the file `RESULTS`. */
async function simulate({ simulateService }, name, loaded) {
  const { use, check = () => true, ids, logs, isNamed } = dependencies[name];
  const api = isNamed ? loaded : (loaded.default ?? loaded);
  const run = (test, options) =>
    simulateService(() => ({ start() {}, invariant() {}, ...test }), {
      seeds: 1,
      durationMs: 3_000,
      reportDirectory: 'reports',
      ...options,
    });
  // The length of this sleep puts the result into the trace.
  const workload = async () => sleep(digestOf(await use(api)).readUInt16LE() % 1_000);

  const runs = await run({ workload }, { seeds: 2 });
  const start = async () => {
    const result = await use(api);
    assert.ok(check(result), JSON.stringify(result));
  };
  await run({ start }, { faults: [] });

  if (ids) {
    const outside = [];
    for (let round = 0; round < 2; round++) {
      assert.deepEqual(await run({ workload }), runs.slice(0, 1), 'real bytes have reached a run');
      outside.push(...use(api), ...use(api));
    }
    assert.equal(new Set(outside).size, outside.length, 'seeded bytes have left a run');
  }
  if (logs) {
    const { details } = await run({ start, invariant: () => false }, { faults: [] }).catch((error) => error);
    assert.match(readFileSync(details.page, 'utf8'), /n1: [^<]*logged line/);
  }
  appendFileSync(process.env.RESULTS, `${name} ${runs.map(({ hash }) => hash)}\n`);
}

module.exports = { dependencies, simulate };
