import { Packr } from '@engram/kernel/internal/packr';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { furtherFields } from '../../../test/wire-arbitraries.js';
import { decodeResponse, decodeUpdate, encodeResponse, encodeUpdate } from './update.js';

const packr = new Packr({ useRecords: false });
const entries = [
  { ageMs: 3, topic: 't', bytes: Buffer.of(1) },
  { ageMs: 2, topic: 't', bytes: new Uint8Array(0), isOmitted: true },
];
const segments = ['a', 'b'].map((origin) => ({ origin, session: 5, first: 7, droppedAgeMs: 4, arc: 9, entries }));
const status = { joinedAgoMs: 5, isPartial: true, isLeaving: false };

test.each([
  ['an update', encodeUpdate(segments), decodeUpdate, segments],
  ['a response', encodeResponse([1, -2], status), decodeResponse, { result: [1, -2], status }],
])('a further field of %s is skipped, wherever it is', async (_, encoded, decode, value) => {
  const items = packr.unpack(encoded);
  await fc.assert(
    fc.property(fc.nat(items.length), furtherFields, (at, further) => {
      expect(decode(packr.pack(items.toSpliced(at, 0, further)))).toEqual(value);
    }),
  );
});

test('a segment of an unknown kind only asks where its log ends, and the next one is read', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 3, max: 1_000 }), (kind) => {
      const items = packr.unpack(encodeUpdate(segments)).with(9, kind);
      expect(decodeUpdate(packr.pack(items))).toEqual([
        { origin: 'a', session: 5, first: 0, entries: [] },
        segments[1],
      ]);
    }),
  );
});
