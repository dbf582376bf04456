import { deepStrictEqual } from 'node:assert';
import { Random } from '@engram/kernel';
import { expect, test } from 'vitest';
import { kernelsOf } from '../../core/vectors/code-memory.js';
import { ImageReader, ImageWriter } from '../../core/table-image.js';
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
