import { expect, test } from 'vitest';
import { readWhole } from './bodies.js';

test('other work runs while a large body is copied @slow', async () => {
  const parts = Array.from({ length: 7 }, (_, at) => Buffer.alloc(1_000_003, at + 1));
  async function* body() {
    yield* parts;
  }
  let hasRun = false;
  setImmediate(() => (hasRun = true));
  const whole = await readWhole({ headers: {} }, body(), 2 ** 23);
  expect([hasRun, whole.equals(Buffer.concat(parts))]).toEqual([true, true]);
});
