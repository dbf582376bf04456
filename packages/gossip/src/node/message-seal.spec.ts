import { Keyring } from '@engram/kernel/internal/node';
import { expect, test } from 'vitest';
import { sealOf } from './message-seal.js';

const [key, otherKey] = [1, 2].map((byte) => new Keyring(Buffer.alloc(32, byte))) as [Keyring, Keyring];
const message = Buffer.from('tea at four');

test('a message opens only unchanged, with its key, in its map', () => {
  const seal = sealOf(key, 'map');
  const sealed = Buffer.from(seal.seal(message));
  expect(seal.open(sealed)).toEqual(message);
  expect([sealOf(otherKey, 'map').open(sealed), sealOf(key, 'other').open(sealed)]).toEqual([undefined, undefined]);
  for (const [at, byte] of sealed.entries())
    expect([seal.open(sealed.with(at, byte ^ 1)), seal.open(sealed.subarray(0, at))]).toEqual([undefined, undefined]);
});

test('a sealed message hides its text, and never looks the same twice', () => {
  const seal = sealOf(key, 'map');
  expect(Buffer.from(seal.seal(message)).includes('tea at')).toBe(false);
  expect(seal.seal(message)).not.toEqual(seal.seal(message));
});
