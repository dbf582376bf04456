import { EventEmitter } from 'node:events';
import { promisify } from 'node:util';
import { expect, onTestFinished, test, vi } from 'vitest';
import { failure } from '../../test/stand-ins.js';
import { sessionStore } from './express-session.js';

const row = { cookie: '{}', data: '{"user":"ann"}' };
const sessionsWith = (methods, options) =>
  sessionStore({ store: () => ({ scan: () => [['a', row]], ...methods }) }, options);

test.each([
  ['a response of that session', {}, true],
  ['one of another session', { sessionID: 'b' }, false],
  ['one that has closed', { event: 'close' }, false],
  ['one without a connection', { destroyed: true }, false],
  ['one that only reloads', { session: {} }, false],
])('whether a logout holds back %s', (_, { event = 'drain', destroyed = false, ...request }, isHeld) => {
  const [sessions, write] = [sessionsWith({ delete: async () => true }), vi.fn()];
  const socket = { destroyed, _write: write };
  const res = Object.assign(new EventEmitter(), { socket, req: { socket }, cork() {} });
  sessions.createSession({ sessionID: 'a', res, ...request }, { cookie: {} });
  res.emit(event);
  void sessions.destroy('a');
  socket._write();
  expect(write).toHaveBeenCalledTimes(isHeld ? 0 : 1);
});

test.each([
  ['ids', ['a']],
  ['length', 1],
  ['all', { a: { cookie: {}, user: 'ann' } }],
])('%s answers by a promise or a callback', async (method, expected) => {
  const sessions = sessionsWith();
  expect([await sessions[method](), await promisify(sessions[method]).call(sessions)]).toEqual([expected, expected]);
});

test('an error goes to the callback, or else to the console and the promise', async () => {
  const printed = vi.spyOn(console, 'error').mockImplementation(() => {});
  onTestFinished(() => printed.mockRestore());
  const sessions = sessionsWith({ delete: () => failure('disk_full') });
  await expect(promisify(sessions.clear).call(sessions)).rejects.toThrow('disk_full');
  await expect(sessions.clear()).rejects.toThrow('disk_full');
  expect(printed).toHaveBeenCalledOnce();
});

test('a ttl from the environment is refused as text', () => {
  expect(() => sessionsWith({}, { ttlMs: '5' })).toThrow('positive number');
});

test.each([
  ['is new', () => {}, []],
  ['was loaded', (sessions, request) => sessions.createSession(request, { cookie: {} }), ['a']],
  ['is being saved', (sessions, { session }) => void sessions.set('a', session), ['a']],
  ['has sent its cookie', (_, { res }) => (res.headersSent = true), ['a']],
  ['was given another id', (_, request) => (request.sessionID = 'b'), ['b']],
  ['was unset', (_, request) => (request.session = null), ['a']],
])('what a login deletes of a session that %s', async (_, act, expected) => {
  const [deleted, generate] = [[], vi.fn()];
  const sessions = Object.assign(sessionsWith({ set() {}, delete: async (id) => deleted.push(id) }), { generate });
  const request = { sessionID: 'a', session: { id: 'a' }, res: { headersSent: false } };
  act(sessions, request);
  await promisify(sessions.regenerate).call(sessions, request);
  expect([deleted, generate.mock.calls]).toEqual([expected, [[request]]]);
});

test.each([
  ['a', undefined, 'bob'],
  ['older', 'ENOENT', 'ann'],
])('a session is replaced only in the generation that is stored: %s', async (generation, ...expected) => {
  let stored = row;
  const sessions = sessionsWith({ update: async (_id, change) => (stored = change(stored)) });
  const error = await new Promise((done) => sessions.compareAndSet('a', generation, { cookie: {}, user: 'bob' }, done));
  expect([error?.code, JSON.parse(stored.data).user]).toEqual(expected);
});
