import { expect, test } from 'vitest';
import { checkedTexts } from './check-texts.js';

test('texts up to the limit are copied', () => {
  const texts = ['tea', ''];
  const checked = checkedTexts(texts, 2);
  texts.pop();
  expect(checked).toEqual(['tea', '']);
});

test.each([
  ['a', 'must be an array of strings'],
  [['a', 'b', 'c'], 'at most 2 texts; got 3'],
  [['a', 1], 'texts[1] must be a string'],
])('the texts %j are refused', (texts, why) => {
  expect(() => checkedTexts(texts as never, 2)).toThrow(
    expect.objectContaining({ code: 'invalid_argument', message: expect.stringContaining(why) }),
  );
});
