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

const largeBytes = 2 ** 20;
let fits: ((bytes: number) => boolean) | undefined;

/**
 * For a process under an rlimit, which counts an array in full, used or not. V8 ends the process if an allocation succeeds and leaves
 * no room for its heap. So a large array grows in smaller steps, and fails unless the check allows it.
 */
export function limitAllocations(check: typeof fits): void {
  fits = check;
}

export const areAllocationsLimited = (): boolean => fits !== undefined;

export const canAllocate = (bytes: number): boolean => fits?.(bytes) ?? true;

/** An array of zeros. @param shared Whether other threads can read it. */
export function zeros<A extends Column>(type: ColumnType<A>, length: number, shared: boolean): A {
  const bytes = length * type.BYTES_PER_ELEMENT;
  if (bytes >= largeBytes && !canAllocate(bytes)) throw new RangeError('Array buffer allocation failed');
  if (!shared) return new type(length);
  const over = type as unknown as new (buffer: SharedArrayBuffer) => A;
  return new over(new SharedArrayBuffer(bytes));
}

/** A copy with zeros behind it. It is in shared memory if the original is. */
export function longer<A extends Column>(array: A, length: number, shared = isShared(array)): A {
  const copy = zeros(array.constructor as ColumnType<A>, length, shared);
  copy.set(array);
  return copy;
}

/**
 * Returns the array, or a longer copy of it, usually twice as long. Typed arrays hold columns of numbers without
 * overhead; one object per row would need many times the memory and add work for the garbage collector. Columns begin
 * with a few rows, because most spaces are small.
 */
export function grown<A extends Column>(array: A, lengthNeeded: number): A {
  if (lengthNeeded <= array.length) return array;
  // It depends only on the length and is even, so that columns of one table stay equally long, and pairs stay whole.
  const more = fits !== undefined && array.length >= largeBytes / 4 ? 2 * (array.length >>> 4) : array.length;
  return longer(array, Math.max(lengthNeeded, array.length + more, rowsAtFirst));
}
