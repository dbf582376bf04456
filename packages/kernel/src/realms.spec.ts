import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { EngramError, OptionsError } from './errors.js';
import { inThisRealm, isBytes, isError, isMap, isPlainObject, recogniseCopies } from './realms.js';

test('values of another realm are recognised, and no others', () => {
  const values = [...runInNewContext('[new TypeError(), Uint8Array.of(7), new Map(), {}, new Int8Array(), []]'), null];
  const found = [isError, isBytes, isMap, isPlainObject].map((is) => values.flatMap((one, at) => (is(one) ? at : [])));
  expect(found).toEqual([[0], [1], [2], [3]]);
  expect(inThisRealm(values[1])).toStrictEqual(Uint8Array.of(7));
});

test('an error of another copy is an instance of its class, and not of a subclass', () => {
  class Copy extends Error {}
  class Own extends EngramError {}
  recogniseCopies(Copy, 'EngramError');
  const classesOf = (error: unknown) => [EngramError, OptionsError, Own].filter((type) => error instanceof type);
  expect(classesOf(new Copy())).toEqual([EngramError]);
  expect(classesOf(new Own('internal', ''))).toEqual([EngramError, Own]);
  expect([new Error(), null, 'text'].flatMap(classesOf)).toEqual([]);
});
