import { EventEmitter, once } from 'node:events';
import express from 'express';
import session from 'express-session';
import { sessionStore } from '../../src/adapters/express-session.js';
import { serve } from './real-nodes.js';

class User {
  name = 'ann';
  password = 'secret';
  toJSON = () => ({ name: this.name });
}

/** `/slow` emits `waits`, and ends at `go`. Like a browser, `ask` goes on when it has the headers. */
export async function site(node, options = {}) {
  const [store, gate] = [sessionStore(node), new EventEmitter()];
  const app = express().use(session({ secret: 's', resave: false, saveUninitialized: false, store, ...options }));
  app.get('/login', ({ session, query }, response) => {
    Object.assign(session, { user: new User(), padding: 'x'.repeat(Number(query.padding ?? 0)) });
    response.redirect('/');
  });
  app.get('/logout', ({ session }, response) => session.destroy(() => response.end()));
  app.get('/forget', ({ session }, response) => (delete session.user, response.json('done')));
  app.get('/', ({ session }, response) => response.json(session.user ?? null));
  app.get('/slow', async (request, response) => {
    if (request.query.reload) await new Promise((done) => request.session.reload(done));
    const going = once(gate, 'go');
    gate.emit('waits');
    await going;
    if (request.query.change) request.session.views = 1;
    if (request.query.longer) request.session.cookie.maxAge = 2 * 86_400_000;
    response.json('done');
  });
  const url = await serve(app);
  const ask = (path, cookie = '') => fetch(url + path, { headers: { cookie }, redirect: 'manual' });
  return {
    store,
    gate,
    ask,
    login: async () => (await ask('/login')).headers.get('set-cookie').split(';')[0],
    user: async (cookie) => (await ask('/', cookie)).json(),
  };
}
