import { instant, plusMs } from '@engram/kernel';
import { expect, test } from 'vitest';
import { decodeMessage } from './gossip-messages.js';
import { PeerClocks, readClockMessage } from './peer-clocks.js';

const at = (ms: number) => plusMs(instant(0), ms);
const read = (bytes: Uint8Array, wallClockMs: number) => readClockMessage(decodeMessage(bytes).parts[0], wallClockMs)!;

test('each peer is asked once in five seconds', () => {
  const clocks = new PeerClocks();
  const asks = (peer: string, ms: number) => clocks.question(peer, 0, 1, at(ms)) !== undefined;
  expect([asks('b', 0), asks('c', 1), asks('b', 4_999), asks('b', 5_000)]).toEqual([true, true, false, true]);
});

test.each([
  [0, 1],
  [300, 300],
  [60_000, 1_000],
])('with a lifetime of %i ms, both ends report clocks that differ by more than %i ms', (lifetimeMs, ms) => {
  const question = new PeerClocks().question('b', 5_000, lifetimeMs, at(0))!;
  expect(read(question, 5_000 + ms)).toEqual({});
  expect(read(question, 5_000 - ms)).toEqual({});
  const { reason, answer } = read(question, 4_999 - ms);
  expect(reason).toContain(`at least ${ms + 1} ms ahead of`);
  expect(read(answer!, 0)).toEqual({ reason: expect.stringContaining(`at least ${ms + 1} ms behind`) });
});
