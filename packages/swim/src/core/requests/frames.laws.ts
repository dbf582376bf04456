import { Packr } from '@engram/kernel/internal/packr';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { furtherFields } from '../../../test/wire-arbitraries.js';
import { decodeCallFrame, encodeCallFrame } from './frames.js';

const packr = new Packr({ useRecords: false });
const bytes = Buffer.of(7);
const terms = { versions: { min: 2, max: 3 }, streamBytesMax: 5_000 };

test.each([
  { kind: 'welcome', name: 'b', generation: 3, clusterId: 'one', terms },
  { kind: 'terms', terms, relay: { name: 'c', streamBytesMax: undefined } },
  { kind: 'request', id: 5, timeoutMs: 9, topic: 't', bytes },
  { kind: 'message', id: 5, bytes },
  { kind: 'cancel', id: 5 },
  { kind: 'answer', id: 5, bytes },
  { kind: 'failure', id: 5, failure: 'handler-failed', text: 'why', errorParts: bytes },
  { kind: 'credit' },
])('the further fields of a frame of the kind $kind are skipped', async (message) => {
  const frame = { tag: 8, credit: 9, message };
  await fc.assert(
    fc.property(furtherFields, (further) => {
      expect(decodeCallFrame(packr.pack([...packr.unpack(encodeCallFrame(frame)), ...further]))).toEqual(frame);
    }),
  );
});

test('a frame of an unknown kind keeps its tag and its credit', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 8, max: 1_000 }), furtherFields, (number, fields) => {
      const frame = decodeCallFrame(packr.pack([8, 9, number, ...fields]));
      expect(frame).toEqual({ tag: 8, credit: 9, message: { kind: 'unknown', number } });
    }),
  );
});
