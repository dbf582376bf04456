import type { Binary } from '../../core/store/rows.js';

/** msgpackr's definition of the first record of a value. An array of names follows, and then the fields. */
const definition = '\xd4\x72\x40';
const beyondAscii = /[\x80-\xff]/;

/**
 * Unpacks an object of up to 15 ASCII texts, such as a session, and returns undefined for any other value.
 * msgpackr would copy the bytes and build a reader for the record on each call.
 */
export function unpackTextRecord(packed: Binary): Record<string, string> | undefined {
  const count = packed.charCodeAt(definition.length) - 0x90;
  if (!(packed.startsWith(definition) && count >= 0 && count < 16)) return undefined;
  const texts: string[] = [];
  let at = definition.length + 1;
  while (texts.length < 2 * count) {
    const mark = packed.charCodeAt(at++);
    let length = mark & 0x1f;
    if (mark === 0xd9) length = packed.charCodeAt(at++);
    else if (mark === 0xda) length = 256 * packed.charCodeAt(at++) + packed.charCodeAt(at++);
    else if (mark - length !== 0xa0) return undefined;
    const text = packed.slice(at, (at += length));
    if (beyondAscii.test(text)) return undefined;
    texts.push(text);
  }
  if (at !== packed.length) return undefined;
  const record: Record<string, string> = {};
  for (let field = 0; field < count; field++) record[texts[field]!] = texts[count + field]!;
  return record;
}
