import { expect, test } from 'vitest';
import { readAsPrimary } from './current-reads.js';

const sound = {
  progress: () => ({ primaryIn: 3 }),
  checkEpoch: async (partition, epoch) => partition === 1 && epoch === 3,
  readKey: () => Uint8Array.of(1, 2, 3).subarray(1, 2),
};
const read = ({ readKey, ...driver }) => readAsPrimary(driver, { readKey }, 'k', 1);

test('a primary whose epoch is confirmed returns the bytes of its state machine', async () => {
  expect(await read(sound)).toEqual(Buffer.of(2));
});

test.each([
  ['has no method readKey', { readKey: undefined }],
  ['its primary is changing', { progress() {} }],
  ['still recovering', { progress: () => ({ primaryIn: 3, hasDiverged: true }) }],
  ['still recovering', { progress: () => ({ primaryIn: 3, isProvisional: true }) }],
  ['has not confirmed its primary', { progress: () => ({ primaryIn: 2 }) }],
  ['readKey has thrown', { readKey: JSON.parse }],
  ['must return bytes', { readKey: () => 'text' }],
])('a read is refused with "%s" (%#)', async (words, changes) => {
  await expect(read({ ...sound, ...changes })).rejects.toThrow(words);
});
