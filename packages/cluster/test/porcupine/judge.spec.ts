import { expect, test } from 'vitest';
import { withoutImpliedReads } from './judge.js';

test.each([
  ['a read around a read of the same value', {}, {}, false],
  ['a read around a read of another value', {}, { result: 2 }, true],
  ['a read that begins later', { began: 3, ended: 6 }, {}, true],
  ['a read that ends sooner', { ended: 3 }, {}, true],
  ['a read of an absent key', { result: 0 }, { result: 0 }, true],
  ['a read around a write', {}, { verb: 'set' }, true],
  ['a write around a read', { verb: 'add' }, {}, true],
])('whether Porcupine needs %s', (_, first, second, isNeeded) => {
  const outer = { verb: 'get', result: 1, began: 1, ended: 5, ...first };
  const inner = { verb: 'get', result: 1, began: 2, ended: 4, ...second };
  expect(withoutImpliedReads([outer, inner])).toEqual(isNeeded ? [outer, inner] : [inner]);
});
