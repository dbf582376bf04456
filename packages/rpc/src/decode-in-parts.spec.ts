import { expect, test } from 'vitest';
import { decodeMessage } from '@engram/peers/internal/node';
import { decodeInParts } from './decode-in-parts.js';
import { StoreRequest, StoreStreamRequest } from './gen/engram/v1/memory.js';

const encoded = (drafts: number): Buffer =>
  Buffer.from(
    StoreStreamRequest.encode(
      StoreStreamRequest.fromPartial({
        sequence: 7n,
        ack: 2,
        idempotencyKey: 'k',
        drafts: Array.from({ length: drafts }, (_, i) => ({
          content: `${i} ${'ß'.repeat(i % 300)}`,
          tags: ['a', ''],
          embedding: [i],
          metadata: { i },
        })),
      }),
    ).finish(),
  );

test.each([0, 1, 100, 1_000])(
  'a message of %i memories decodes to the same value in parts, and other work runs in between',
  async (drafts) => {
    const bytes = encoded(drafts);
    let steps = 0;
    const message = await decodeInParts(StoreStreamRequest, bytes, 'it', { step: async () => void (steps += 1) });
    expect(message).toEqual(decodeMessage(StoreStreamRequest, bytes, 'it'));
    expect(steps).toBeGreaterThanOrEqual(Math.floor(bytes.length / 20_000));
  },
);

test('invalid bytes are refused in the same way as in one piece', async () => {
  const bytes = encoded(1_000).subarray(0, -1);
  const whole = (): unknown => decodeMessage(StoreStreamRequest, bytes, 'it');
  expect(whole).toThrow('it cannot be decoded');
  await expect(decodeInParts(StoreStreamRequest, bytes, 'it', { step: async () => undefined })).rejects.toThrow(
    'it cannot be decoded',
  );
});

test('a memory with too many texts is refused before all of them are read', async () => {
  const bytes = Buffer.from(
    StoreRequest.encode(
      StoreRequest.fromPartial({ draft: { content: 'x', tags: Array<string>(100_000).fill('') } }),
    ).finish(),
  );
  await expect(decodeInParts(StoreRequest, bytes, 'it', { step: async () => undefined })).rejects.toMatchObject({
    code: 'invalid_argument',
    message: expect.stringContaining('more texts or unknown fields than any memory') as string,
  });
});
