import { hash64, parseMemoryId, type MemoryId, type SpaceId } from '@engram/kernel';

/** Crockford's base 32, as in a ULID. */
const alphabet = '0123456789ABCDEFGHJKMNPQRSTVWXYZ';
/** The hash, between two bytes of zeros. */
const bits = Buffer.alloc(18);
const letters = Buffer.alloc(26);

/**
 * The id of a memory that is stored with an idempotency key: 128 bits of a hash, written like a ULID. The same
 * request gets the same id on every node.
 */
export function idOfRequest(space: SpaceId, idempotencyKey: string, fingerprint: string): MemoryId {
  const text = `${space}/${idempotencyKey}/${fingerprint}`;
  bits.writeBigUInt64BE(hash64(text, 1n), 1);
  bits.writeBigUInt64BE(hash64(text, 2n), 9);
  // The first letter begins with two zeros.
  for (let letter = 0, bit = 6; letter < letters.length; letter++, bit += 5)
    letters[letter] = alphabet.charCodeAt((bits.readUInt16BE(bit >> 3) >> (11 - (bit & 7))) & 31);
  return parseMemoryId(letters.toString('latin1'));
}
