import { EngramError } from '@engram/kernel';
import { expect, test } from 'vitest';
import { epochOpenPayload, isControl, readPayload, reappendedPayload } from './payload.js';

test('entries of the protocol keep their golden bytes, and no operation begins like them', () => {
  expect([...epochOpenPayload]).toEqual([0xc1, 1, 0]);
  expect([...reappendedPayload({ epoch: 2, seq: 300 }, Uint8Array.of(9))]).toEqual([
    0xc1, 1, 1, 2, 0, 0, 0, 0, 0, 0, 0, 0x2c, 1, 0, 0, 0, 0, 0, 0, 9,
  ]);
  expect([isControl(epochOpenPayload), isControl(Uint8Array.of(0x92, 1, 0)), isControl(new Uint8Array(0))]).toEqual([
    true,
    false,
    false,
  ]);
});

test('a reappended entry keeps its original position and its operation', () => {
  const original = { epoch: Number.MAX_SAFE_INTEGER, seq: 2 ** 40 };
  expect(readPayload(reappendedPayload(original, Uint8Array.of(1, 2)))).toEqual({
    kind: 'reappended',
    original,
    operation: Uint8Array.of(1, 2),
  });
  expect(readPayload(epochOpenPayload)).toEqual({ kind: 'epoch-open' });
  expect(readPayload(Uint8Array.of(0x92, 1))).toEqual({ kind: 'operation', operation: Uint8Array.of(0x92, 1) });
});

test.each([[[0xc1]], [[0xc1, 2, 0]], [[0xc1, 1, 7]], [[0xc1, 1, 0, 0]], [[0xc1, 1, 1, 0]]])(
  'a payload of a newer release, %j, is refused by name',
  (bytes) => {
    expect(() => readPayload(Uint8Array.from(bytes))).toThrow(EngramError);
  },
);

test('a reappended entry may have an empty operation, but needs its whole header and a known kind', () => {
  const [original, operation] = [{ epoch: 2, seq: 3 }, new Uint8Array()];
  const payload = reappendedPayload(original, operation);
  expect(readPayload(payload)).toEqual({ kind: 'reappended', original, operation });
  for (const bytes of [payload.subarray(0, -1), payload.with(2, 7)])
    expect(() => readPayload(bytes)).toThrow(EngramError);
});
