import { scanPlainArray } from './plain-msgpack.js';
import { utf8Length } from './utf8.js';

/**
 * Without its native add-on, msgpackr drops a U+FEFF from the start of a text of more than 64 bytes. This puts it back.
 *
 * @param items What it has decoded from the bytes, which are a plain array.
 */
export function withByteOrderMarks(items: readonly unknown[], bytes: Uint8Array): readonly unknown[] {
  const marked = new Map<number, number>();
  let index = 0;
  scanPlainArray(bytes, 0, Infinity, (at, length) => {
    if (length > 2 && bytes[at] === 0xef && bytes[at + 1] === 0xbb && bytes[at + 2] === 0xbf) marked.set(index, length);
    index++;
  });
  if (marked.size === 0) return items;
  index = 0;
  const restored = (item: unknown): unknown => {
    if (Array.isArray(item)) return item.map(restored);
    return typeof item === 'string' && marked.get(index++) === utf8Length(item) + 3 ? `\ufeff${item}` : item;
  };
  return items.map(restored);
}
