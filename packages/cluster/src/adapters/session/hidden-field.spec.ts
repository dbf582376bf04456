import { expect, test } from 'vitest';
import { hiddenField } from './hidden-field.js';

test.each([{}, Object.freeze({})])('two fields of an object are apart, and cannot be seen or copied', (object) => {
  const [a, b] = [hiddenField(), hiddenField()];
  a.set(object, 1);
  a.set(object, 2);
  expect([a.get(object), b.get(object), a.get({ ...object }), Reflect.ownKeys(object)]).toEqual([
    2,
    undefined,
    undefined,
    [],
  ]);
});
