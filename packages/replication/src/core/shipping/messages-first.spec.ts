import { expect, test } from 'vitest';
import { messagesFirst } from './messages-first.js';

const send = (stream: number, byte: number) => ({ kind: 'send-stream', stream, bytes: Uint8Array.of(byte) }) as const;

test('messages leave in order before entries are applied, and all but the last of a stream announce another', () => {
  const apply = { kind: 'apply', entries: [] } as const;
  expect(messagesFirst([apply, send(1, 1), send(2, 2), send(1, 3)])).toEqual([
    { ...send(1, 1), hasMore: true },
    { ...send(2, 2), hasMore: false },
    { ...send(1, 3), hasMore: false },
    apply,
  ]);
});
