import { EngramError } from '@engram/kernel';
import { status } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { errorToStatus } from './call-status.js';
import { errorStatus } from './error-status.js';
import { richStatusKey } from './rich-status.js';

const richOf = (error: EngramError): Buffer => errorToStatus(error).metadata!.get(richStatusKey)[0] as Buffer;

test('the status for other languages equals the encoding of the messages of Google, byte for byte', () => {
  const error = new EngramError('overloaded', 'Voll: é', { hint: 'Wait.', details: { retryAfterMs: 1_250 } });

  // Written by Python: googleapis-common-protos 1.76.0, SerializeToString(deterministic=True).
  const theirs =
    '08081208566f6c6c3a20c3a91a4f0a28747970652e676f6f676c65617069732e636f6d2f676f6f676c652e7270632e4572726f72496e666f12230a0a4f5645524c4f414445441206656e6772616d1a0d0a0468696e741205576169742e' +
    '1a350a28747970652e676f6f676c65617069732e636f6d2f676f6f676c652e7270632e5265747279496e666f12090a0708011080e59a77';
  expect(richOf(error).toString('hex')).toBe(theirs);
  expect(errorStatus.overloaded.grpc).toBe(status.RESOURCE_EXHAUSTED);
});

test('only retryable errors have a retry delay', () => {
  expect(richOf(new EngramError('id_conflict', 'x')).toString('latin1')).toMatch(/ErrorInfo[^]*ID_CONFLICT/);
  expect(richOf(new EngramError('id_conflict', 'x')).toString('latin1')).not.toContain('RetryInfo');
  expect(richOf(new EngramError('not_ready', 'x')).toString('latin1')).toContain('RetryInfo');
});

test('the longest error still fits into the metadata that clients accept', () => {
  const { details, metadata } = errorToStatus(
    new EngramError('unavailable', 'x'.repeat(10_000), {
      hint: 'y'.repeat(10_000),
      details: { node: 'n'.repeat(300), space: 's'.repeat(300) },
    }),
  );
  const sent = Object.values(metadata!.getMap()).reduce(
    (sum, value) => sum + Math.ceil((value as Buffer).byteLength / 3) * 4,
    details.length,
  );
  expect(sent).toBeLessThan(8_192);
});
