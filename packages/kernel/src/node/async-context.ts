/**
 * Timers, sockets and batches are shared by many callers, and carry the `AsyncLocalStorage` context of the first one. So a
 * function of the user is bound to the context of the call that it serves, or it would see the tenant of another request.
 */
import { AsyncResource } from 'node:async_hooks';

/** Binds a function to the present context. `AsyncResource.bind` takes over ten times the CPU, and this runs for every request. */
export function inContextOfCaller<Args extends unknown[], Result>(
  run: (...args: Args) => Result,
): (...args: Args) => Result {
  const context = new AsyncResource('engram');
  return function (this: unknown, ...args) {
    return context.runInAsyncScope(run, this, ...args);
  };
}

/**
 * A view of an object whose methods run in the present context, with the object as `this`. Members are read at each use.
 * Anything but an object is returned as it is, for the caller's checks to refuse.
 */
export function methodsInContextOfCaller<Given>(given: Given): Given {
  if (typeof given !== 'object' || given === null) return given;
  const context = new AsyncResource('engram');
  // A proxy of the object itself could not replace the methods of a frozen one.
  return new Proxy(Object.create(given) as Given & object, {
    get(_view, name) {
      const member: unknown = Reflect.get(given, name);
      if (typeof member !== 'function') return member;
      return (...args: unknown[]) => context.runInAsyncScope(member as (...all: unknown[]) => unknown, given, ...args);
    },
  });
}
