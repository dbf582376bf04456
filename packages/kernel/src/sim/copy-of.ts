/** A `Buffer` stays one. Its own `slice` would share the memory. */
export const copyOf = (bytes: Uint8Array): Uint8Array => Uint8Array.prototype.slice.call(bytes);
