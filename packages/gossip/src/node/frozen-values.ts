/** Tells a program that changes a value in place, as it could in a `Map`, what to do instead. */
import { warnOnce } from '@engram/kernel/internal/node';

const advice = 'Set a changed copy, as in map.set(key, { ...room, users: [...room.users, user] }).';

const explainingMethods = (['push', 'pop', 'shift', 'unshift', 'splice', 'sort', 'reverse'] as const).map((name) => {
  function explaining(this: unknown[], ...parameters: unknown[]): unknown {
    try {
      return Reflect.apply(Array.prototype[name], this, parameters);
    } catch (cause) {
      throw new TypeError(`Cannot ${name}, because the values of a shared map are frozen. ${advice}`, { cause });
    }
  }
  return [name, { value: explaining }] as const;
});

/**
 * Gives an array that is about to be frozen methods whose errors explain that. They are not enumerable, so the array stays equal
 * to a plain one. A proxy could explain assignments too, but `structuredClone` refuses it.
 */
export function explainFrozen(array: unknown[]): void {
  for (const [name, descriptor] of explainingMethods) Object.defineProperty(array, name, descriptor);
}

/** Outside strict mode, an assignment to a frozen object does nothing, and throws nothing. */
export function warnOfUnchanged(): void {
  warnOnce(
    `A key of a shared map was set to the object that get had returned. That object is frozen, so any assignment to it was ignored. ${advice}`,
    'ENGRAM_FROZEN_VALUE',
  );
}
