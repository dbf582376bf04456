import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { cases, codePoint } from '../../../../../tools/testing/test-tier.js';
import { memoryWith } from '../../../test/memory-fixtures.js';
import { fromMemoryFields, pack, toMemoryFields, unpackArray } from './memory-fields.js';
import { decodeOperation, encodeOperation } from './operation-codec.js';
import { loggedFields, plainEmbedding, plainLoggedStore, plainMemory } from './plain-record.js';
import { memoryRecord } from './record-codec.js';

const text = fc.oneof(
  fc.string({ unit: codePoint, maxLength: 40 }),
  fc.constantFrom(0, 31, 32, 255, 256, 65_535, 65_536).map((length) => 'x'.repeat(length)),
  fc.constantFrom('\ufeffmark', 'half \ud800'),
);
const time = fc.oneof(fc.integer({ min: -200, max: 200 }), fc.integer({ min: 2 ** 40, max: 2 ** 41 }));
const usualMark = { key: `default/${'k'.repeat(36)}#7`, fingerprint: 'f'.repeat(32), expiresAtMs: 2 ** 40 };
const mark = fc.oneof(fc.constant(usualMark), fc.record({ key: text, fingerprint: text, expiresAtMs: time }));
const key = fc.string({ unit: fc.constantFrom(...'k7é🍵"\\\n}'), maxLength: 4 });
const embeddingOf = (length: number) => Float32Array.from({ length }, (_, at) => Math.sin(at));
const memory = fc
  .record({
    content: text,
    tags: fc.array(fc.string({ unit: codePoint, maxLength: 4 }), { maxLength: 17, size: 'max' }),
    confidence: fc.constantFrom(0, 0.7, 1),
    whenMs: time,
    storedAtMs: time,
    dimension: fc.constantFrom(0, 0, 63, 64),
    metadata: fc.oneof(
      fc.constantFrom(undefined, undefined, {}, { user: 7, é: [null] }, { long: 'x'.repeat(300) }),
      fc.record({ 'engram.key': key, user: key }, { requiredKeys: ['engram.key'], noNullPrototype: true }),
    ),
  })
  .map(({ content, dimension, metadata, ...fields }) =>
    memoryWith('m1', content, {
      ...fields,
      ...(metadata && { metadata }),
      ...(dimension > 0 && { embedding: embeddingOf(dimension) }),
    }),
  );
/** Counted from the end or from before an embedding, where most of the structure is. */
const damage = fc.record({
  at: fc.oneof(fc.nat(60), fc.integer({ min: 250, max: 290 })),
  byte: fc.nat(255),
  cuts: fc.boolean(),
});

test('what the decoder of plain records returns, the general one returns too', async () => {
  await fc.assert(
    fc.property(memory, fc.option(damage, { freq: 2 }), (stored, damaged) => {
      let bytes = Buffer.from(pack([1, ...toMemoryFields(stored)]));
      if (damaged !== null) {
        const at = bytes.length - 1 - (damaged.at % bytes.length);
        if (damaged.cuts) bytes = bytes.subarray(0, at);
        else bytes[at] = damaged.byte;
      }
      const plain = plainMemory(bytes, 0, 1, stored);
      if (plain === undefined) return;
      expect(plain).toStrictEqual(fromMemoryFields(unpackArray(bytes, 'it').slice(1), stored, 'it'));
    }),
    { numRuns: cases(3_000) },
  );
});

test('a usual memory is plain, one of another version is not', () => {
  const usual = memoryWith('m1', 'Tea at five. '.repeat(30), { tags: ['home'], whenMs: 2 ** 40, storedAtMs: 2 ** 41 });
  expect(plainMemory(pack([1, ...toMemoryFields(usual)]), 0, 1, usual)).toEqual(usual);
  for (const mark of [{}, { idempotency: usualMark }]) {
    const operation = { kind: 'store', memory: usual, ...mark };
    expect(plainLoggedStore(encodeOperation(operation))).toEqual(operation);
  }
  const embedded = { ...usual, embedding: embeddingOf(384) };
  expect(plainMemory(pack([1, ...toMemoryFields(embedded)]), 0, 1, usual)).toEqual(embedded);
  expect(plainMemory(pack([2, ...toMemoryFields(usual)]), 0, 1, usual)).toBeUndefined();
  const owned = { ...embedded, metadata: { user: 'ada' } };
  expect(plainMemory(pack([1, ...toMemoryFields(owned)]), 0, 1, usual)).toEqual(owned);
  expect(plainLoggedStore(encodeOperation({ kind: 'store', memory: owned }))?.memory).toEqual(owned);
  expect(plainEmbedding(pack([1, ...toMemoryFields(owned)]), 0)).toEqual(owned.embedding);
});

test('an embedding that is read alone is that of the memory @slow', async () => {
  await fc.assert(
    fc.property(memory, (stored) => {
      expect(memoryRecord.uncheckedEmbedding(memoryRecord.encode(stored), stored)).toEqual(stored.embedding);
    }),
    { numRuns: cases(2_000) },
  );
});

const name = fc.constantFrom('abc', 'abd', 'abcd', 'n'.repeat(31), 'n'.repeat(32), 'n'.repeat(64));
const store = fc.tuple(memory, name, name, fc.nat(5)).map(([stored, space, id, variant]) => ({
  kind: 'store',
  memory: { ...stored, space, id: id + id, ...(variant === 0 && { metadata: { b: 'é', 1: [0.1] } }) },
  // This time ends in the byte of nil.
  ...(variant === 1 && { idempotency: { key: 'k', fingerprint: 'f', expiresAtMs: 0xc0c0 } }),
  ...(variant === 2 && { generation: 1 }),
}));

test('what the decoder of plain stores returns, the general one returns too', async () => {
  await fc.assert(
    fc.property(
      store,
      fc.option(mark, { freq: 2 }),
      fc.option(damage, { freq: 2 }),
      (operation, idempotency, damaged) => {
        const bytes = Buffer.from(encodeOperation({ ...operation, ...(idempotency && { idempotency }) }));
        const at = (damaged?.at ?? 0) % bytes.length;
        if (damaged !== null) bytes[damaged.cuts ? bytes.length - 1 - at : at] = damaged.byte;
        const plain = plainLoggedStore(bytes);
        if (plain === undefined) return;
        expect(plain).toStrictEqual(decodeOperation(new Uint8Array(bytes)));
      },
    ),
    { numRuns: cases(2_000) },
  );
});

test('a record that is copied from a logged store equals the one that is encoded', async () => {
  await fc.assert(
    fc.property(store, (operation) => {
      const fields = loggedFields(operation, encodeOperation(operation));
      expect(fields === undefined).toBe('idempotency' in operation || 'generation' in operation);
      if (fields) expect(Buffer.compare(memoryRecord.ofFields(fields), memoryRecord.encode(operation.memory))).toBe(0);
    }),
    { numRuns: cases(1_000) },
  );
});

test('the same holds with any idempotency mark, and a usual one does not prevent the copy', async () => {
  await fc.assert(
    fc.property(store, mark, ({ memory }, idempotency) => {
      const operation = { kind: 'store', memory, idempotency } as const;
      const fields = loggedFields(operation, encodeOperation(operation));
      if (fields || idempotency === usualMark)
        expect(Buffer.compare(memoryRecord.ofFields(fields!), memoryRecord.encode(memory))).toBe(0);
    }),
    { numRuns: cases(1_000) },
  );
});

test.each([
  ['no tags', true, {}],
  ['15 tags', true, { tags: [...'abcdefghijklmno'] }],
  ['an empty text', true, { content: '' }],
  ['16 tags', false, { tags: [...'abcdefghijklmnop'] }],
  ['a text of 64 KiB', false, { content: 'x'.repeat(65_536) }],
  ['a negative time', false, { whenMs: -1 }],
  ['63 dimensions', false, { embedding: embeddingOf(63) }],
  ['no vector', false, { embedding: undefined }],
])('the embedding of a record with %s is read alone (plain: %s)', (_, isPlain, fields) => {
  const stored = memoryWith('m1', 'tea', { embedding: embeddingOf(64), ...fields });
  expect(plainEmbedding(pack([1, ...toMemoryFields(stored)]), 0) !== undefined).toBe(isPlain);
  expect(memoryRecord.uncheckedEmbedding(memoryRecord.encode(stored), stored)).toEqual(stored.embedding);
});

test('an idempotency key that may be damaged is left to the general decoder', () => {
  const operation = {
    kind: 'store',
    memory: memoryWith('m1', 'tea'),
    idempotency: { ...usualMark, key: '\ufffd' },
  } as const;
  expect(plainLoggedStore(encodeOperation(operation))).toBeUndefined();
  expect(decodeOperation(encodeOperation(operation))).toEqual(operation);
});
