import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { writeInGroup } from './write-groups.js';

it.each([1, 23, 24, 25, 100])('writes %i responses once each, in order, before the next turn', async (count) => {
  const all = Array.from({ length: count }, (_, at) => at);
  const written = [];

  for (const at of all) writeInGroup(() => written.push(at));
  expect(count - written.length).toBeLessThan(24);
  await setImmediate();

  expect(written).toEqual(all);
});
