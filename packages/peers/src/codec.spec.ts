import { expect, test } from 'vitest';
import { encodePartial } from './codec.js';

const codec = { fromPartial: () => ({ at: { seconds: 0n, nanos: 0 } }), encode: (_message, writer) => writer };

test.each([
  [{ at: new Date(0) }, 'at must be an object with seconds, nanos, not a Date; timestampFromMs(Date.now()) makes one'],
  [5, 'it must be an object with at, not 5'],
  [{ at: { temperature: 1 } }, 'at.temperature is not a field; there are seconds, nanos'],
])('%j is refused with what belongs there', (given, message) => {
  expect(() => encodePartial(codec as never, given, 'a request')).toThrow(message);
});
