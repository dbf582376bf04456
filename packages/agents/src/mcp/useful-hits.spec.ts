import { expect, test } from 'vitest';
import { isUseful } from './useful-hits.js';

test('the stand-in of a deleted note is no hit for an agent', () => {
  const ids = ['note.01234567.0123456789abcdef.a.deleted', 'note.01234567.0123456789abcdef.a', 'users.deleted'];
  expect(ids.filter((id) => isUseful({ memory: { id }, confidence: 1 }, [], []))).toEqual(ids.slice(1));
});
