import { expect, test } from 'vitest';
import { count, text, texts, toolArguments } from './tool-arguments.js';

const schema = toolArguments({ query: text(), tag: text().optional(), tags: texts(2).optional(), limit: count(9, 5) });
const read = (given: object) => schema.safeParse({ query: 'tea', ...given });

test.each([
  ...[null, ' ', '[]', {}, [null, ''], 'None'].map((empty) => [{ tags: empty, limit: empty, other: empty }, {}]),
  [
    { query: '', tag: 'null' },
    { query: '', tag: 'null' },
  ],
  [
    { query: [7], tag: true, limit: ' 9 ' },
    { query: '7', tag: 'true', limit: 9 },
  ],
  [{ tags: '["a", null, 2]' }, { tags: ['a', '2'] }],
  [{ tags: '"a,b"' }, { tags: ['a,b'] }],
  [{ tags: 'a b' }, { tags: ['a b'] }],
])('the arguments %j are read as %j', (given, meant) => {
  expect(read(given).data).toEqual({ query: 'tea', limit: 5, ...meant });
});

test.each([
  [{ tag: 3.1 }, 'expected string'],
  [{ tag: { a: 1 } }, 'expected string'],
  [{ tags: 'a, b' }, 'one item or several'],
  [{ limt: 1 }, 'did you mean limit?'],
  [{ colour: 1 }, 'the arguments are query, tag, tags, limit'],
])('the arguments %j are refused', (given, why) => expect(read(given).error?.issues[0].message).toContain(why));
