import { setImmediate as nextTurn } from 'node:timers/promises';
import { ManualClock, parseNodeId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { serveForwardedCalls } from './call-receiver.js';
import { ForwardedAnswers, ForwardedCalls } from './gen/engram/v1/peer.js';

/** Echoes requests. A stand-in for the stream lets the test decide when frames arrive and when there is room. */
function receiver() {
  const clock = new ManualClock();
  const answers: unknown[] = [];
  const send = (bytes: Uint8Array) => {
    if (bytes.length > 1_000) return 'too-large';
    for (const { id, result } of ForwardedAnswers.decode(bytes).answers)
      answers.push([id, result.$case === 'error' ? result.value.code : result.value.length]);
    return 'sent';
  };
  const stream = { clock, send, writable: true };
  const listener = serveForwardedCalls(stream as never, {
    peer: parseNodeId('n1'),
    metadata: {},
    answer: async (_method, response) => ({ outcome: 'answered', response, metadata: undefined }),
  });
  async function receive(...calls: (readonly [bytes: number, timeoutMs: number])[]): Promise<void> {
    const frame = {
      sentAtMs: 0,
      cancelled: [],
      calls: calls.map(([bytes, timeoutMs], at) => ({
        id: at + 1,
        method: 'Store',
        request: Buffer.alloc(bytes),
        timeoutMs,
        metadata: new Map(),
      })),
    };
    listener.received(ForwardedCalls.encode(frame).finish());
    await nextTurn();
    clock.advance(0);
  }
  return { clock, stream, listener, answers, receive };
}

test('a call that was on its way for longer than its timeout is not processed', async () => {
  const { clock, answers, receive } = receiver();
  // Two of these milliseconds may be drift.
  clock.advance(1_000);
  await receive([1, 997], [1, 998]);
  expect(answers).toEqual([
    [1, 'unavailable'],
    [2, 1],
  ]);
});

test('answers wait for room, and only the one that fits into no frame becomes an error', async () => {
  const { stream, listener, answers, receive } = receiver();
  stream.writable = false;
  await receive([600, 50], [1_001, 50], [700, 50]);
  expect(answers).toEqual([]);
  stream.writable = true;
  listener.writable!();
  expect(answers).toEqual([
    [1, 600],
    [2, 'payload_too_large'],
    [3, 700],
  ]);
});
