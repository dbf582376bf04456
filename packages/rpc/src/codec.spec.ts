import { expect, test } from 'vitest';
import { decodeMessage, encodeMessage, encodePartial } from '@engram/peers/internal/node';
import { GetRequest, StoreRequest } from './gen/engram/v1/memory.js';

const invalid = (message: string) =>
  expect.objectContaining({ code: 'invalid_argument', message: expect.stringContaining(message) });

test('a text that is not UTF-8 is refused, not repaired', () => {
  const bytes = encodeMessage(GetRequest, { memorySpace: 'default', id: 'abc' }, 'the request');
  bytes[bytes.length - 1] = 0xff;

  expect(() => decodeMessage(GetRequest, bytes, 'the request')).toThrow(invalid('the request cannot be decoded'));
});

test('a text with half of a surrogate pair is refused, not repaired', () => {
  expect(() => encodeMessage(GetRequest, { memorySpace: 'default', id: 'a\ud800' }, 'the request')).toThrow(
    invalid('surrogate'),
  );
});

test('a byte-order mark is text', () => {
  const message = { memorySpace: 'default', id: '\ufeffx' };

  expect(decodeMessage(GetRequest, encodeMessage(GetRequest, message, 'the request'), 'the request')).toEqual(message);
});

test('absent fields take the defaults of the contract, and absent differs from zero', () => {
  const decoded = (confidence?: number) => {
    const draft = { content: 'tea', ...(confidence === undefined ? {} : { confidence }) };
    return decodeMessage(StoreRequest, encodePartial(StoreRequest, { draft }, 'the request'), 'the request').draft
      ?.confidence;
  };

  expect(decoded()).toBeUndefined();
  expect(decoded(0)).toBe(0);
});

test.each([
  [{ draft: { tags: 'not a list' } }],
  [{ draft: { embedding: [1e300] } }],
  [{ draft: { embedding: ['x'] } }],
  [null],
])('a request of the wrong shape is refused by name: %j', (request) => {
  expect(() => encodePartial(StoreRequest, request as never, 'the request of Store')).toThrow(
    invalid('the request of Store'),
  );
});

test.each([
  [
    'a name that the message does not have',
    { draft: { content: 'tea', tag: ['a'] } },
    'draft.tag is not a field; did you mean tags?',
  ],
  ['a name at the top', { draft: { content: 'tea' }, idempotency: 'k' }, 'idempotency is not a field'],
  [
    'a Date in the place of a time',
    { draft: { content: 'tea', when: new Date(0) } },
    'draft.when must be an object with seconds, nanos, not a Date; timestampFromMs(Date.now()) makes one',
  ],
  [
    'a text in the place of a time',
    { draft: { content: 'tea', when: '2026-01-01T00:00:00Z' } },
    'draft.when must be an object with seconds, nanos',
  ],
])('%s is refused, not left out', (_, request, message) => {
  expect(() => encodePartial(StoreRequest, request as never, 'the request of Store')).toThrow(invalid(message));
});
