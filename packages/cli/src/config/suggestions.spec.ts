import { expect, test } from 'vitest';
import { bareName, firstOf, wholeAddress } from './suggestions.js';

test('a value of the wrong type gets no suggestion', () => {
  expect([wholeAddress(true), bareName(7), firstOf('node', wholeAddress)]).toEqual([undefined, undefined, undefined]);
  expect(firstOf([true, 'node'], wholeAddress)).toBe('Did you mean "node:7432"?');
});
