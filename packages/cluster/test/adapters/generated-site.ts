/** Express applications and visits from a seed. A visit returns all that its browser has seen. */
import { createHash } from 'node:crypto';
import { Readable } from 'node:stream';
import { promisify } from 'node:util';
import compression from 'compression';
import express from 'express';
import session from 'express-session';
import { serve } from './real-nodes.js';

const hour = 3_600_000;
const awaited = (method) => (request) => promisify(request.session[method]).call(request.session);
const steps = {
  change: ({ session }, value) => void (session.user = value),
  count: ({ session }) => void (session.views = (session.views ?? 0) + 1),
  remove: ({ session }) => void delete session.user,
  save: ({ session }) => void session.save(),
  'there and back'({ session }) {
    const { user } = session;
    Object.assign(session, { user: 'other' }).save();
    session.user = user;
  },
  remember({ session }, value) {
    session.cookie.maxAge = [hour, 24 * hour, 720 * hour][value];
    session.save();
  },
  'await save': awaited('save'),
  'await reload': (request) => awaited('reload')(request).catch(() => request.res.set('x-reload', 'failed')),
  'await regenerate': awaited('regenerate'),
};
const lastSteps = {
  destroy: ({ session }) => void session.destroy(),
  'await destroy': awaited('destroy'),
  'await store.destroy': (request) => (delete request.session, request.sessionStore.destroy(request.sessionID)),
  unset: (request) => void (request.session = null),
};
const allSteps = { ...steps, ...lastSteps, regenerate: ({ session }) => void session.regenerate(() => {}) };

const hashOf = (text) => createHash('sha512').update(text).digest('hex');
const rows = Array.from({ length: 8_000 }, (_, at) => hashOf(`${at}`));
const responses = {
  end: (response) => response.end(),
  redirect: (response) => response.redirect('/'),
  writeHead: (response) => response.writeHead(302, { location: '/' }).end('moved'),
  send: (response, body) => response.send(body.join('')),
  write: (response, body) => (response.flushHeaders(), response.write(body.join('')), response.end('.')),
  stream: (response, body) => Readable.from(body.slice(0, 800)).pipe(response),
};

export function generateVisit(random, length) {
  const options = {
    resave: random.chance(0.3),
    rolling: random.chance(0.5),
    saveUninitialized: random.chance(0.3),
    unset: random.pick(['keep', 'destroy']),
    cookie: random.pick([{}, { maxAge: 2 * hour }]),
  };
  const requests = Array.from({ length }, () => {
    // A save after this would bring the old session back on Redis, which is an intended difference.
    if (!options.resave && random.chance(0.05)) return { steps: ['regenerate'], response: 'redirect' };
    const names = Array.from({ length: random.below(4) }, () => random.pick(Object.keys(steps)));
    return {
      steps: random.chance(0.2) ? [...names, random.pick(Object.keys(lastSteps))] : names,
      value: random.below(3),
      response: random.pick(Object.keys(responses)),
      rows: random.pick([1, 16, 16, 16, 800, 800, 8_000]),
      site: random.below(3),
      hasFormerCookie: random.chance(0.1),
    };
  });
  return { options, compresses: random.chance(0.5), requests };
}

/** Serves the application once with each store. */
export async function visit(stores, { options = {}, compresses = false, requests }) {
  async function handle(request, response) {
    const asked = requests[request.url.slice(1)];
    response.type('html').set('x-found', textOf(request.session));
    for (const name of asked.steps) {
      const waiting = allSteps[name](request, asked.value ?? 0);
      if (waiting) await waiting;
    }
    responses[asked.response](response.set('x-left', textOf(request.session)), rows.slice(0, asked.rows));
  }
  const appOf = (store) =>
    express().use(
      compression({ filter: () => compresses, level: 1 }),
      session({ secret: 's', resave: false, saveUninitialized: false, store, ...options }),
      handle,
    );
  const urls = await Promise.all(stores.map((store) => serve(appOf(store))));
  const [cookies, seen] = [[], []];
  for (const [at, asked] of requests.entries()) {
    const response = await fetch(`${urls[(asked.site ?? at) % urls.length]}/${at}`, {
      headers: { cookie: cookies.at(asked.hasFormerCookie ? -2 : -1) ?? '' },
      redirect: 'manual',
      signal: AbortSignal.timeout(60_000),
    });
    const { status, headers } = response;
    const [, cookie, expires] = /^([^;]+)(?:.*Expires=([^;]+))?/.exec(headers.get('set-cookie') ?? '') ?? [];
    if (cookie && !cookies.includes(cookie)) cookies.push(cookie);
    const page = response.text().then((text) => ({
      asked: JSON.stringify(asked),
      status,
      session: ['x-found', 'x-reload', 'x-left'].map((name) => headers.get(name)),
      cookie: [cookies.indexOf(cookie), expires && Math.round((Date.parse(expires) - Date.now()) / hour)],
      body: [text.length, hashOf(text).slice(0, 8)],
    }));
    // A browser follows a redirect as soon as it has the headers.
    seen.push(status === 302 ? page : await page);
  }
  return Promise.all(seen);
}

const textOf = (data) => JSON.stringify({ ...data, cookie: Math.round(data?.cookie.originalMaxAge / hour) });
