import { crc32 } from 'node:zlib';
import { expect, test } from 'vitest';
import { EntryChecksum } from './entry-checksum.js';

test('an empty payload has one checksum, whatever memory is behind it', () => {
  const entry = { partition: 0, epoch: 1, seq: 1, hlc: 1n, origin: 'a' };
  const of = (payload: Uint8Array) => new EntryChecksum(crc32).of({ ...entry, payload });
  expect(of(new Uint8Array(new ArrayBuffer(0)))).toBe(of(Buffer.from('ab').subarray(1, 1)));
});
