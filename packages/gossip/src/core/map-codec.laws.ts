import { instant } from '@engram/kernel';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { cases } from '../../../../tools/testing/test-tier.js';
import { decodeMessage, encodeMessage, encodePart, packed, unpacked, versionsIn } from './gossip-messages.js';
import { decodeMapMessage, inVersion } from './map-codec.js';
import { encodeMapMessage, mapVersions, withStepMark } from './map-messages.js';
import { markOf } from './routes.js';

const runs = { numRuns: cases(300) };
const kind = (name: string, fields = {}) => fc.record({ kind: fc.constant(name), ...fields });
const tree = fc.constantFrom('writes', 'tied');
const node = fc.record({ level: fc.constant(1), index: fc.nat(15) });
const fingerprint = fc.bigInt(0n, 2n ** 64n - 1n);
const fingerprints = fc.array(fingerprint, { maxLength: 3 });
const records = kind('records', {
  tree,
  records: fc.array(fc.tuple(fc.string(), fc.string()), { maxLength: 3 }),
  wanted: fc.array(fc.record({ node, fingerprints }), { maxLength: 2 }),
});
const part = fc.oneof(
  kind('root', { tree, root: fc.string() }),
  kind('equal', { tree, root: fc.string() }),
  kind('children', { tree, node, digests: fc.array(fingerprint, { minLength: 16, maxLength: 16 }) }),
  kind('fingerprints', { tree, node, fingerprints }),
  records,
);
const some = (item) => fc.array(item, { minLength: 1, maxLength: 3 });
const route = fc.record({ hops: fc.nat(255), covered: some(fc.string().map(markOf)).map((marks) => new Set(marks)) });
const ofBothVersions = fc.oneof(
  kind('compare', { parts: some(part) }),
  kind('walk', { parts: some(part) }),
  kind('push', { batches: some(fc.record({ route, parts: some(records) })) }),
  kind('notices', {
    notices: some(fc.oneof(fc.constantFrom('hello', 'welcome'), fc.record({ tree, key: fc.string() }))),
  }),
  kind('ask', { isOpening: fc.boolean(), at: fc.nat(), forTime: fc.constantFrom(undefined, 'news') }),
  kind('offer', { id: fc.string(), tree, phase: fc.constant('open'), hasRecords: fc.boolean(), askedAt: fc.nat() }),
  kind('read', { stream: fc.string(), page: fc.nat() }),
  kind('page', { stream: fc.string(), page: fc.nat(), isLast: fc.boolean(), index: fc.string(), texts: fc.string() }),
);
const message = fc.oneof(ofBothVersions, kind('versions'), kind('declined', { isLasting: fc.boolean() }));
const plain = fc.oneof(fc.constant(null), fc.boolean(), fc.integer(), fc.string());
const field = fc.oneof(plain, fc.array(fc.oneof(plain, fc.array(plain))));

/** Appends a field to a message, and to each part and batch in it. Adds a part of a new kind after each part. */
function extended(bytes: Uint8Array, further: unknown): Uint8Array {
  const extend = (item) => {
    if (item instanceof Uint8Array) return [packed([...unpacked(item), further]), packed([99, further])];
    if (!Array.isArray(item)) return [item];
    const isRecord = ['number', 'string'].includes(typeof item[0]);
    return [[...item.flatMap(extend), ...(isRecord ? [further] : [])]];
  };
  return packed(extend(unpacked(bytes))[0]);
}

test('a message of a map means the same in both versions, and tells the versions of its sender', async () => {
  await fc.assert(
    fc.property(ofBothVersions, fc.boolean(), fc.constantFrom(1, 2), (sent, hasStepped, version) => {
      const bytes = hasStepped ? withStepMark(encodeMapMessage(sent)) : encodeMapMessage(sent);
      const envelope = decodeMapMessage(inVersion(bytes, version));
      expect(envelope).toMatchObject({ version, versions: mapVersions, hasStepped });
      expect(envelope.message).toEqual(sent);
    }),
    runs,
  );
});

test('a map skips further fields, and parts of unknown kinds', async () => {
  const sent = fc.oneof(fc.tuple(message, fc.constant(2)), fc.tuple(ofBothVersions, fc.constant(1)));
  await fc.assert(
    fc.property(sent, field, ([each, version], further) => {
      const bytes = inVersion(encodeMapMessage(each), version);
      expect(decodeMapMessage(extended(bytes, further))).toEqual(decodeMapMessage(bytes));
    }),
    runs,
  );
});

test('a map skips a message of an unknown kind', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 50, max: 70_000 }), fc.array(field), (number, fields) => {
      expect(decodeMapMessage(packed([2, 1, 3, number, false, ...fields])).message).toEqual({ kind: 'unknown' });
    }),
    runs,
  );
});

test('GossipCore tells its versions, and skips further fields and parts of unknown kinds', async () => {
  await fc.assert(
    fc.property(some(part), field, (parts, further) => {
      const bytes = encodeMessage(parts.map(encodePart));
      expect(versionsIn(unpacked(bytes)[1], 1)).toEqual({ min: 1, max: 1 });
      expect(decodeMessage(extended(bytes, further))).toEqual({ kind: 'parts', parts });
    }),
    runs,
  );
});

test('no damage makes a decoder throw', async () => {
  await fc.assert(
    fc.property(ofBothVersions, fc.constantFrom(1, 2), fc.nat(), fc.nat(255), (sent, version, at, byte) => {
      const bytes = Uint8Array.from(inVersion(encodeMapMessage(sent), version));
      bytes[at % bytes.length] = byte;
      expect(() => [decodeMapMessage(bytes), decodeMessage(bytes)]).not.toThrow();
    }),
    { numRuns: cases(2_000) },
  );
});

test('a release before 0.7.0 shows itself by its response to the probes of a question', () => {
  const top = encodePart({ kind: 'fingerprints', tree: 'records', node: { level: 0, index: 0 }, fingerprints: [] });
  const ask = inVersion(encodeMapMessage({ kind: 'ask', isOpening: true, at: instant(0) }), 1);
  expect(decodeMessage(ask).parts.filter(({ tree }) => tree === 'records')).toHaveLength(2);
  expect(decodeMapMessage(packed([1, top, top])).message.kind).toBe('too-old');
  expect(decodeMapMessage(packed([1, top]))).toMatchObject({ versions: { max: 1 }, message: { kind: 'compare' } });
});
