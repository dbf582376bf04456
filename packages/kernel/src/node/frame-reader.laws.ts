import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { cases } from '../../../../tools/testing/test-tier.js';
import { framed, FrameReader } from './frame-reader.js';

const bytesMax = 3_000;
const frame = fc
  .tuple(fc.oneof(fc.nat(5), fc.nat(bytesMax)), fc.nat(255))
  .map(([length, first]) => Buffer.from(Uint8Array.from({ length }, (_, at) => (first + at) % 251)));
const chunkSize = fc.oneof(fc.nat(5), fc.integer({ min: 1, max: 4_000 }));

test('frames are decoded unchanged, however the bytes are split', async () => {
  await fc.assert(
    fc.property(
      fc.array(frame, { maxLength: 10 }),
      fc.iterator(chunkSize, { minLength: Infinity }),
      (frames, sizes) => {
        const bytes = framed(frames);
        const reader = new FrameReader();
        const seen = [];
        for (let at = 0; at < bytes.length;) {
          const size = sizes.next().value;
          reader.push(new Uint8Array(bytes.subarray(at, at + size)));
          for (let one = reader.next(bytesMax); one; one = reader.next(bytesMax)) seen.push(one.toString('hex'));
          at += size;
        }
        expect(seen).toEqual(frames.map((one) => one.toString('hex')));
        expect(reader.held).toBe(0);
      },
    ),
    { numRuns: cases(600) },
  );
});

test('a length above the limit is refused as soon as its four bytes are known, after the frames before it', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: bytesMax + 1, max: 2 ** 32 - 1 }), (length) => {
      const bytes = Buffer.of(0, 0, 0, 1, 9, 0, 0, 0, 0);
      bytes.writeUInt32BE(length, 5);
      const reader = new FrameReader();
      reader.push(bytes);
      expect([reader.next(bytesMax), reader.next(bytesMax)]).toEqual([Buffer.of(9), 'too-large']);
    }),
  );
});

test('a frame within one chunk is not copied, and later chunks do not change it', () => {
  const chunk = framed([Buffer.of(1, 2), Buffer.of(3)]);
  const reader = new FrameReader();
  reader.push(chunk.subarray(0, 8));
  const first = reader.next(2);
  reader.push(chunk.subarray(8));
  expect([first, reader.next(2)]).toEqual([Buffer.of(1, 2), Buffer.of(3)]);
  expect(first.buffer).toBe(chunk.buffer);
  expect(first.byteOffset).toBe(chunk.byteOffset + 4);
});

test('data before the first frame is read first, and the rest is kept', () => {
  const reader = new FrameReader();
  reader.push(Uint8Array.of(1, 2));
  expect(reader.take(4)).toBeUndefined();
  reader.push(Uint8Array.of(3, 4, 0, 0));
  expect(reader.take(4)).toEqual(Buffer.of(1, 2, 3, 4));
  reader.push(Uint8Array.of(0, 1, 9));
  expect(reader.next(bytesMax)).toEqual(Buffer.of(9));
});
