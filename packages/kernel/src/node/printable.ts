import { isUtf8 } from 'node:buffer';

function toString(this: Uint8Array, encoding?: BufferEncoding, start?: number, end?: number): string {
  return Buffer.from(this.buffer, this.byteOffset, this.length).toString(encoding, start, end);
}

function subarray(this: Uint8Array, start?: number, end?: number): Uint8Array {
  return printable(Uint8Array.prototype.subarray.call(this, start, end));
}

function slice(this: Uint8Array, start?: number, end?: number): Uint8Array {
  return printable(Uint8Array.prototype.slice.call(this, start, end));
}

const asText = { value: toString, writable: true, configurable: true };
const printableView = { value: subarray, writable: true, configurable: true };
const printableCopy = { value: slice, writable: true, configurable: true };

/**
 * Makes bytes that a library hands to its user, and their parts, convert to text as a `Buffer` does. They remain a plain
 * `Uint8Array`, because programs rely on its `slice`, which copies, and compare it with other arrays.
 */
export function printable(bytes: Uint8Array): Uint8Array {
  Object.defineProperty(bytes, 'subarray', printableView);
  Object.defineProperty(bytes, 'slice', printableCopy);
  return Object.defineProperty(bytes, 'toString', asText);
}

/**
 * Leaves bytes that are no UTF-8 as they are, so that they convert to a list of numbers. As text, different ones would be
 * equal, and a merge that compares its values as strings would drop one.
 */
export function printableIfText(bytes: Uint8Array): Uint8Array {
  return isUtf8(bytes) ? printable(bytes) : bytes;
}
