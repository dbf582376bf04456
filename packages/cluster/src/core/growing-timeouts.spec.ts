import { instant, plusMs } from '@engram/kernel';
import { expect, test } from 'vitest';
import { node, voter } from '../../test/maps.js';
import { HandoverTimeout } from './handover-timeout.js';
import { RegisterTimeout } from './register-timeout.js';

test('requests to the register get more time only while a majority answers too slowly', () => {
  const timeout = new RegisterTimeout();
  const request = (repliers: string, tookMs?: number): number => {
    const allowedMs = timeout.begin();
    for (const id of repliers) timeout.replied(node(id));
    timeout.ended(tookMs ?? allowedMs, allowedMs, [voter('a'), voter('b'), voter('c')]);
    return allowedMs / 1_000;
  };
  expect([request('ab', 3), request('a'), request('a')]).toEqual([5, 5, 5]);
  expect(Array.from({ length: 7 }, () => request('ab'))).toEqual([5, 10, 20, 40, 80, 160, 160]);
  expect([request('a'), request('ab', 3), request('a')]).toEqual([160, 80, 5]);
});

test('handovers get more time after a late answer, for two minutes', () => {
  const [timeout, now] = [new HandoverTimeout(), instant(0)];
  timeout.expired(0, 4, now);
  timeout.answered(1, 4);
  expect(timeout.ms(now)).toBe(2_000);
  timeout.answered(0, 4);
  timeout.answered(0, 4);
  expect([timeout.ms(now), timeout.ms(plusMs(now, 120_000))]).toEqual([4_000, 2_000]);
});
