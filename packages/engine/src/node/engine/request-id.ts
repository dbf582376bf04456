import { hash64, parseMemoryId, type MemoryId, type SpaceId } from '@engram/kernel';
import type { MemoryDraft, StoreOperation } from '@engram/memory';
import { fingerprintOf } from '@engram/memory/internal/node';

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

/** From this format on, every node of a cluster applies `requestOf`. */
export const namedRequestFormat = 4;

/**
 * The id that a cluster gives to a draft with a key. A node that adds a vector of its own names this id, because the next attempt
 * may get another vector, or none.
 */
export function idOfDraft(draft: MemoryDraft, idempotencyKey: string): MemoryId {
  return idOfRequest(draft.space, idempotencyKey, fingerprintOf(draft));
}

/** The draft as its client sent it: without id and vector, if the id shows that a node has added both. */
export function requestOf(draft: MemoryDraft, idempotencyKey: string): MemoryDraft {
  if (draft.embedding === undefined || draft.id?.length !== letters.length) return draft;
  const { id, embedding: _, ...request } = draft;
  return id === idOfDraft(request, idempotencyKey) ? request : draft;
}

/** Whether the id of a store was derived from its request. */
export function hasDerivedId({ memory: { space, id }, idempotency }: StoreOperation): boolean {
  return (
    idempotency !== undefined &&
    id === idOfRequest(space, idempotency.key.slice(space.length + 1), idempotency.fingerprint)
  );
}

/** What the request of a store gets on the other side of `namedRequestFormat`. Undefined without a derived id, or without a vector. */
export function otherAttemptOf(
  operation: StoreOperation,
): { readonly id: MemoryId; readonly fingerprint: string; readonly hasVector: boolean } | undefined {
  const { memory, idempotency } = operation;
  if (memory.embedding === undefined || idempotency === undefined || !hasDerivedId(operation)) return undefined;
  const { id: _, whenMs, storedAtMs, embedding, ...fields } = memory;
  const request = whenMs === storedAtMs ? fields : { ...fields, whenMs };
  const bare = fingerprintOf(request);
  const hasVector = bare === idempotency.fingerprint;
  const fingerprint = hasVector ? fingerprintOf({ ...request, embedding }) : bare;
  return {
    id: idOfRequest(memory.space, idempotency.key.slice(memory.space.length + 1), fingerprint),
    fingerprint,
    hasVector,
  };
}
