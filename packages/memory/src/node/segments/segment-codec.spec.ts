import { deepStrictEqual } from 'node:assert';
import { Random } from '@engram/kernel';
import { expect, test } from 'vitest';
import { kernelsOf } from '../../core/vectors/code-memory.js';
import { ImageReader, ImageWriter } from '../../core/table/table-image.js';
import { VectorCodes } from '../../core/vectors/vector-codes.js';
import { normalised } from '../../core/vectors/vectors.js';
import { beginDecoding, SegmentEncoder } from './segment-codec.js';

function imageOf(codes: VectorCodes): ImageWriter {
  const image = new ImageWriter();
  codes.writeTo(image);
  return image;
}

test('pages of codes are used in the memory into which they were read, and can grow there', () => {
  const random = Random.fromSeed('pages');
  const vector = () => normalised(Float32Array.from({ length: 64 }, () => random.float() - 0.5));
  const [written, loaded] = [new VectorCodes(64, { pageComponents: 1 }), new VectorCodes(64, { pageComponents: 1 })];
  for (let ordinal = 0; ordinal < 200; ordinal++) written.add(ordinal, vector(), ordinal);
  const encoder = new SegmentEncoder({ image: imageOf(written), unsettled: [], embedded: undefined, expiryTimes: [] });
  let file = Buffer.concat(Array.from(encoder.chunks(Boolean), (chunk) => Buffer.from(chunk)));
  const readInto = (target: Uint8Array): void => void (file = file.subarray(file.copy(target)));

  const { targets, filled, finish } = beginDecoding(readInto, encoder.checksum, true);
  for (const target of targets) readInto(target);
  for (const target of targets) filled(target);
  const { image } = finish();
  loaded.readFrom(new ImageReader(image));
  const added = vector();
  for (const codes of [written, loaded]) codes.add(200, added, 200);

  const pages = imageOf(loaded).arrays.filter(kernelsOf);
  expect(pages.map(({ buffer }) => image.arrays.some((read) => read.buffer === buffer))).toEqual([true, true]);
  deepStrictEqual(pages, imageOf(written).arrays.filter(kernelsOf));
});

test.each([0, 1, 2, 3, 5])(
  'a file is the same if the table is copied in steps after %i chunks, and then changes',
  (count) => {
    const arrays = [5, 0, 2.5 * 2 ** 20, 70_000, 2 ** 20, 1_500_000].map((length, first) =>
      new Uint8Array(length).fill(first + 1),
    );
    for (const array of arrays) for (let at = 0; at < array.length; at += 997) array[at] = at;
    const segment = { image: { numbers: [], arrays }, unsettled: [], embedded: undefined, expiryTimes: [] };
    const whole = Buffer.concat(Array.from(new SegmentEncoder(segment).chunks(Boolean), (chunk) => Buffer.from(chunk)));

    const encoder = new SegmentEncoder(segment);
    const chunks = encoder.chunks(Boolean);
    const file = [];
    for (let at = 0; at < count; at++) {
      file.push(Buffer.from(chunks.next().value));
      encoder.copyRest(encoder.bytes - 400_000 * (at + 1));
    }
    encoder.copyRest();
    for (const array of arrays) array.fill(0xff);
    for (const chunk of chunks) file.push(Buffer.from(chunk));

    expect(Buffer.concat(file).equals(whole)).toBe(true);
    expect(file.slice(0, -2).map(({ length }) => length)).toEqual(Array(4).fill(2 ** 20));
  },
);

test('a header that is longer than a chunk is read back', () => {
  const unsettled = Array.from({ length: 30_000 }, (_, at) => `${at}`.padStart(100, 'm'));
  const image = { numbers: [7], arrays: [Uint8Array.of(1, 2, 3)] };
  const encoder = new SegmentEncoder({ image, unsettled, embedded: undefined, expiryTimes: [] });
  let file = Buffer.concat(Array.from(encoder.chunks(Boolean), (chunk) => Buffer.from(chunk)));
  const readInto = (target) => void (file = file.subarray(file.copy(target)));

  const { targets, filled, finish } = beginDecoding(readInto, encoder.checksum, false);
  for (const target of targets) readInto(target);
  for (const target of targets) filled(target);

  deepStrictEqual(finish(), { image, unsettled, embedded: undefined, expiryTimes: [] });
});
