import fastifyCookie from '@fastify/cookie';
import fastifySession from '@fastify/session';
import fastify from 'fastify';
import { expect, test } from 'vitest';
import { sessionStore } from '../../src/adapters/express-session.js';
import { nodesOfTest } from './real-nodes.js';

test('@fastify/session saves only changes, and nothing over a session that was destroyed or regenerated', async () => {
  const [node] = await nodesOfTest(1);
  const options = { secret: 's'.repeat(32), cookie: { secure: false, maxAge: 86_400_000 }, store: sessionStore(node) };
  let [handle, cookie] = [undefined, ''];
  const app = fastify().register(fastifyCookie).register(fastifySession, options);
  app.get('/', async ({ session }) => (await handle(session), 'done'));
  /** Returns the session as the handler got it. */
  async function ask(work) {
    let seen;
    handle = (session) => ((seen = session), work?.(session));
    const { headers, body } = await app.inject({ url: '/', headers: { cookie } });
    expect(body).toBe('done');
    cookie = headers['set-cookie']?.split(';')[0] ?? cookie;
    return seen;
  }
  const { sessionStoreId } = await ask();
  const entry = () => node.store('express-session:sessions').getEntry(sessionStoreId);
  await ask((session) => (session.user = 'ann'));
  const { version } = await entry();
  expect([(await ask()).user, (await entry()).version]).toEqual(['ann', version]);
  await ask((session) => session.options({ maxAge: 3_600_000 }));
  expect((await ask()).cookie.originalMaxAge).toBe(3_600_000);

  for (const end of ['regenerate', 'destroy']) {
    const stale = [await ask(), Object.assign(await ask(), { user: 'bob' })];
    await ask((session) => session[end]());
    for (const session of stale) await expect(session.save()).rejects.toMatchObject({ code: 'ENOENT' });
    expect((await ask()).user).toBeUndefined();
  }
});
