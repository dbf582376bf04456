import { createHook } from 'node:async_hooks';
import crypto from 'node:crypto';
import dgram from 'node:dgram';
import net from 'node:net';
import zlib from 'node:zlib';
import type { RealTimeGuard } from '@engram/kernel/internal/run-world';

/** Work that ends in real time, by the type of its async resource. This also finds a function that was imported earlier. */
const realWork: Readonly<Record<string, string>> = {
  Timeout: 'a timer',
  Immediate: 'a timer',
  FSREQCALLBACK: 'a file',
  FSREQPROMISE: 'a file',
  GETADDRINFOREQWRAP: 'the DNS resolver',
  QUERYWRAP: 'the DNS resolver',
  PROCESSWRAP: 'a child process',
  WORKER: 'a thread',
};

/** Keeps a user's code from the real machine, and hands what it writes to the console to `log`. */
export function guardService(guard: RealTimeGuard, log: (args: unknown[]) => void): void {
  guard.hint =
    'Pass host to each Engram library, and use host.now(), host.sleep(), host.random() and host.randomUUID(). Keep servers and database clients outside the code that start runs.';
  guard.forbid(net.Socket.prototype, 'connect', 'a socket');
  guard.forbid(net.Server.prototype, 'listen', 'a socket');
  for (const name of ['bind', 'send']) guard.forbid(dgram.Socket.prototype, name, 'a socket');
  guard.forbid(globalThis, 'fetch');
  guard.forbid(process.hrtime, 'bigint', 'hrtime');
  for (const name of ['hrtime', 'uptime']) guard.forbid(process, name);
  for (const name of ['randomUUID', 'getRandomValues']) guard.forbid(crypto.webcrypto, name);
  // These end in real time, unlike their synchronous forms.
  const pool = 'the thread pool';
  for (const name of ['scrypt', 'pbkdf2', 'hkdf', 'generateKey', 'generateKeyPair']) guard.forbid(crypto, name, pool);
  for (const name of Object.keys(Object.getPrototypeOf(crypto.subtle))) guard.forbid(crypto.subtle, name, pool);
  for (const name of Object.keys(zlib)) {
    if (`${name}Sync` in zlib) guard.forbid(zlib, name, pool);
    if (`create${name}` in zlib) guard.forbid(Reflect.get(zlib, name).prototype, '_transform', pool);
  }

  const construct: NonNullable<ProxyHandler<() => unknown>['construct']> = (real, args, target) => {
    if (guard.isWatching && args.length === 0) throw guard.report('the date', construct);
    return Reflect.construct(real, args, target) as object;
  };
  guard.intercept(globalThis, 'Date', { construct });

  // An exception in a hook would end the process, so this only fails the run.
  const init = (_id: number, type: string): void => {
    if (type !== 'PROMISE' && guard.isWatching && Object.hasOwn(realWork, type)) guard.report(realWork[type]!, init);
  };
  const hook = createHook({ init }).enable();
  guard.onLift(() => hook.disable());

  for (const name of ['debug', 'log', 'info', 'warn', 'error', 'dir', 'table', 'trace'])
    guard.intercept(console, name, {
      apply: (real, self, args: unknown[]) => (guard.isWatching ? log(args) : Reflect.apply(real, self, args)),
    });
}
