import { parseSpaceId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { idOfRequest } from './request-id.js';

const space = parseSpaceId('travel');

test('the same request always gets the same id, in the format of a ULID', () => {
  const id = idOfRequest(space, 'key-1', 'print');
  // Nodes of other releases derive this id too.
  expect(id).toBe('66MNQCWW92TZ0738GZR824CW8H');
  expect(id).toMatch(/^[0-7][0-9A-HJKMNP-TV-Z]{25}$/);
});

test('a different space, key or draft gives a different id', () => {
  const ids = [
    idOfRequest(space, 'key-1', 'print'),
    idOfRequest(parseSpaceId('home'), 'key-1', 'print'),
    idOfRequest(space, 'key-2', 'print'),
    idOfRequest(space, 'key-1', 'other'),
  ];
  expect(new Set(ids).size).toBe(4);
});
