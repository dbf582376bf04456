import { expect, test } from 'vitest';
import { isMonolingual } from './readable.mjs';

const english = Array.from({ length: 94 }, (_, at) => ['ferry', '##ing', '▁boat', '[unused1]'][at % 4]!);

test('a vocabulary with a few letters of other scripts is of one language, and one with their words is not', () => {
  expect(isMonolingual([...english, 'я', '##я', '猫', 'ß', 'α', '##α'])).toBe(true);
  expect(isMonolingual([...english, ...new Array<string>(10).fill('▁пароль'), 'también', '缓存'])).toBe(false);
});
