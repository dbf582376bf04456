import { instant } from '@engram/kernel';
import { expect, test } from 'vitest';
import { isRoutineMessage, Ticks } from './rest.js';

const at = (ms: number) => instant(ms * 1_000);

test.each([
  [11_999, true, 12_199, 12_199],
  [12_000, false, 12_200, 12_200],
  [12_000, true, 12_600, 12_050],
])(
  'after %i ms of routine (all is well: %s), the next tick is at %i ms, or at %i ms after news',
  (ms, isAllWell, nextMs, stirredMs) => {
    const ticks = new Ticks(200, at(0));
    ticks.advance(at(ms), () => isAllWell);
    expect(ticks.next).toBe(at(nextMs));
    for (const each of [12_050, 12_060]) ticks.stir(at(each));
    expect(ticks.next).toBe(at(stirredMs));
    ticks.advance(at(13_000), () => true);
    expect(ticks.next).toBe(at(13_200));
  },
);

test('only the renewal of a held lease under the same map is routine, and its grant', () => {
  const requests = [{}, { kind: 'inquire' }, { mapEpoch: 8 }, { forMs: 0 }, { unheldMs: 0 }].map((more) => ({
    kind: 'lease-request',
    request: { kind: 'renew', mapEpoch: 7, ...more },
  }));
  const replies = ['granted', 'withheld'].map((kind) => ({ kind: 'lease-reply', reply: { kind } }));
  expect([...requests, ...replies, { kind: 'plan-moves' }].filter((each) => isRoutineMessage(each, 7))).toEqual([
    requests[0],
    replies[0],
  ]);
});
