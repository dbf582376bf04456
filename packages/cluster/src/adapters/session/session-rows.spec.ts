import { expect, test } from 'vitest';
import { SessionRows } from './session-rows.js';

const cookieOf = (more) => ({ originalMaxAge: 1_000, expires: '2030-01-01', path: '/', ...more });

/** Runs the steps of a request whose session is in the store, and returns the calls of the store with their ttl. */
async function callsOf(script, stored) {
  let entry = { value: { cookie: JSON.stringify(cookieOf(stored)), data: '{}' }, version: 1, ttlMs: 1_000 };
  let [session, ms] = [{ cookie: cookieOf(stored) }, 5_000];
  const calls = [];
  const store = {
    getEntry: () => (calls.push('get'), entry),
    set: (_id, _row, { ttlMs, ifVersion }) => calls.push(`${ifVersion ? 'renew' : 'set'} ${ttlMs}`),
    update: (_id, change, { ttlMs = 'now' }) => calls.push(`${change(entry?.value) ? 'update' : 'delete'} ${ttlMs}`),
  };
  const rows = new SessionRows(store, 777, {}, {}, { now: () => ms });
  const steps = {
    load: async () => (session = await rows.load('id')),
    copy: () => rows.copied(session, (session = { ...session })),
    save: (id = 'id') => rows.save(id, session),
    touch: () => rows.touch('id', session),
    inflate: () =>
      (session.cookie = Object.defineProperty({ ...session.cookie }, 'toJSON', {
        value: () => ({ ...session.cookie }),
      })),
    atOnce: (id = 'id') => calls.push(rows.touchAtOnce(id, session, () => {})),
    without: (name) => delete session.cookie[name],
    replace: (generation = 'id') => rows.replace('id', generation, session).catch(({ code }) => calls.push(code)),
    login: () => (session.user = 'ann'),
    modified: (answer) => (session.isModified = () => answer === 'yes'),
    regenerate: () => (session.__fastifySessionMetadata = { generation: 'next' }),
    maxAge: (age) => Object.assign(session.cookie, { originalMaxAge: +age, expires: '2031-01-01' }),
    cookie: (name) => (session.cookie[name] = 'changed'),
    wait: (by) => (ms += +by),
    destroyed: () => (entry = undefined),
    outdated: () =>
      (entry = { ...entry, ttlMs: 5, value: { data: '{}', cookie: JSON.stringify(cookieOf({ path: '/x' })) } }),
    aged: () =>
      (entry = { ...entry, ttlMs: 5, value: { data: '{}', cookie: JSON.stringify(cookieOf({ expires: '2029' })) } }),
  };
  for (const [step, argument] of script.split(' ').map((each) => each.split('='))) await steps[step](argument);
  return calls.join();
}

test.each([
  ['save', 'set 1000'],
  ['save save', 'set 1000'],
  ['save wait=10 save', 'set 1000,get'],
  ['save login save', 'set 1000,update 1000'],
  ['maxAge=0 save', 'delete now'],
  ['load copy save', 'get'],
  ['load save=other', 'get,set 1000'],
  ['load login save', 'get,update 1000'],
  ['load login destroyed save', 'get,delete 1000'],
  ['load wait=9 touch', 'get'],
  ['load wait=10 touch', 'get,renew 1000'],
  ['load touch outdated touch', 'get,get'],
  ['load touch aged touch', 'get,get,renew 1000'],
  ['load maxAge=999 touch', 'get'],
  ['load maxAge=2000 touch', 'get,update 2000'],
  ['load cookie=path touch', 'get,update 1000'],
  ['load maxAge=999 cookie=originalExpires touch', 'get'],
  ['load inflate wait=9 atOnce atOnce', 'get,true,false'],
  ['load inflate maxAge=999 atOnce', 'get,true'],
  ['load inflate wait=10 atOnce', 'get,renew 1000,true'],
  ['load inflate wait=500 atOnce', 'get,renew 1000,true'],
  ['load inflate wait=501 atOnce touch', 'get,false,renew 1000'],
  ['load inflate maxAge=0 atOnce', 'get,false'],
  ['load inflate cookie=domain atOnce', 'get,false'],
  ['load inflate without=path atOnce', 'get,false'],
  ['load inflate atOnce=other', 'get,false'],
  ['load cookie=path atOnce', 'get,false'],
  ['touch', 'get'],
  ['maxAge=0 touch', 'delete now'],
  ['outdated touch', 'get,renew 1000'],
  ['destroyed touch', 'get'],
  ['modified=no replace', 'get'],
  ['modified=yes replace', 'update 1000'],
  ['modified=no regenerate replace', 'update 1000'],
  ['replace=earlier', 'ENOENT'],
  ['load replace', 'get,get'],
  ['load destroyed replace', 'get,get,ENOENT'],
])('"%s" calls %s', async (script, expected) => {
  expect(await callsOf(script)).toBe(expected);
});

test.each([
  [null, 'save', /^set 777$/],
  ['2000-01-01', 'save', /^delete/],
  ['3000-01-01', 'save', /^set \d{14}$/],
  [null, 'load cookie=originalExpires touch', /^get,renew 777$/],
])('without a maxAge, a cookie that expires at %s and "%s" lead to %s', async (expires, script, expected) => {
  expect(await callsOf(script, { originalMaxAge: null, expires })).toMatch(expected);
});
