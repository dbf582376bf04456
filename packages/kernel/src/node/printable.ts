const asText = {
  value: function toString(this: Uint8Array, encoding?: BufferEncoding, start?: number, end?: number): string {
    return Buffer.from(this.buffer, this.byteOffset, this.length).toString(encoding, start, end);
  },
  writable: true,
  configurable: true,
};

/**
 * Makes bytes that a library hands to its user convert to text as a `Buffer` does. They remain a plain `Uint8Array`, because
 * programs rely on its `slice`, which copies, and compare it with other arrays.
 */
export function printable(bytes: Uint8Array): Uint8Array {
  return Object.defineProperty(bytes, 'toString', asText);
}
