/**
 * Recognises values where `instanceof` does not. Jest runs a test in another realm than the modules of Node.js, so each has its
 * own `Error` and `Map`. And one process may hold two copies of a package, such as its CommonJS build and its ES modules.
 */

const hasTag = (value: unknown, tag: string): boolean =>
  typeof value === 'object' && Object.prototype.toString.call(value) === `[object ${tag}]`;

export const isError = (value: unknown): value is Error =>
  value instanceof Error || hasTag(value, 'Error') || hasTag(value, 'DOMException');

/** A `Buffer` is one too. */
export const isBytes = (value: unknown): value is Uint8Array =>
  value instanceof Uint8Array || (ArrayBuffer.isView(value) && hasTag(value, 'Uint8Array'));

export const isFloat32Array = (value: unknown): value is Float32Array =>
  value instanceof Float32Array || (ArrayBuffer.isView(value) && hasTag(value, 'Float32Array'));

export const isMap = (value: unknown): value is Map<unknown, unknown> => value instanceof Map || hasTag(value, 'Map');

export const isSet = (value: unknown): value is Set<unknown> => value instanceof Set || hasTag(value, 'Set');

export const isDate = (value: unknown): value is Date => value instanceof Date || hasTag(value, 'Date');

/** Whether the value is an object literal, or an object without a prototype. */
export function isPlainObject(value: unknown): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return false;
  const prototype = Object.getPrototypeOf(value) as object | null;
  if (prototype === null || prototype === Object.prototype) return true;
  return Object.getPrototypeOf(prototype) === null && Object.hasOwn(prototype, 'isPrototypeOf');
}

/** The same bytes as an array of this realm, for code that uses `instanceof`. Nothing is copied. */
export function inThisRealm(bytes: Uint8Array): Uint8Array {
  const { buffer, byteOffset, length } = bytes;
  return bytes instanceof Uint8Array ? bytes : new Uint8Array(buffer, byteOffset, length);
}

/**
 * Makes `instanceof type` true for the instances of every copy of the class. It does not change `instanceof` for a subclass.
 * Code must not read the private fields of an instance that it was given.
 *
 * @param name The same in every release, and different for every class.
 */
export function recogniseCopies(type: { readonly prototype: object }, name: string): void {
  const brand = Symbol.for(`engram.${name}`);
  Object.defineProperty(type.prototype, brand, { value: true });
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value);
      return typeof value === 'object' && value !== null && brand in value;
    },
  });
}
