/** Initial length of the columns of a space. */
export const rowsAtFirst = 8;

export type Column = Int8Array | Uint8Array | Uint16Array | Uint32Array | Int32Array | Float32Array | Float64Array;

export interface ColumnType<A extends Column> {
  readonly BYTES_PER_ELEMENT: number;
  new (length: number): A;
}

/** Browsers have no `SharedArrayBuffer` unless a page asks for it. */
export function isShared({ buffer }: Column): boolean {
  // Under Jest, the global `ArrayBuffer` is that of another realm than the arrays.
  return buffer[Symbol.toStringTag] === 'SharedArrayBuffer';
}

/** An array of zeros. @param shared Whether other threads can read it. */
export function zeros<A extends Column>(type: ColumnType<A>, length: number, shared: boolean): A {
  if (!shared) return new type(length);
  const over = type as unknown as new (buffer: SharedArrayBuffer) => A;
  return new over(new SharedArrayBuffer(length * type.BYTES_PER_ELEMENT));
}

/** A copy with zeros behind it. It is in shared memory if the original is. */
export function longer<A extends Column>(array: A, length: number, shared = isShared(array)): A {
  const copy = zeros(array.constructor as ColumnType<A>, length, shared);
  copy.set(array);
  return copy;
}

/**
 * Returns the array, or a longer copy of it, at least twice as long. Typed arrays hold columns of numbers without
 * overhead; one object per row would need many times the memory and add work for the garbage collector. Columns begin
 * with a few rows, because most spaces are small.
 */
export function grown<A extends Column>(array: A, lengthNeeded: number): A {
  if (lengthNeeded <= array.length) return array;
  return longer(array, Math.max(lengthNeeded, array.length * 2, rowsAtFirst));
}
