import { expect, test } from 'vitest';
import { jsonText } from './terminal.js';
import { oneLine, renderTable } from './tables.js';

test('a cell is cut in front of a character of several code points', () => {
  expect(oneLine('ab🇳🇴🇸🇪', 4)).toBe('ab…');
});

test('characters that change the writing direction are escaped in a table', () => {
  const text = 'pay \u202e001\u202c to \u2066Ada\u2069';
  const named = 'pay \\u{202e}001\\u{202c} to \\u{2066}Ada\\u{2069}';
  expect(oneLine(text, 100)).toBe(named);
  expect(oneLine(text, 8)).toBe('pay \\u{…');
  expect(renderTable(['content'], [[text]])).toContain(named);
});

test('JSON for a terminal escapes control characters and keeps its value', () => {
  const value = { content: '\u009b2J\u0085\u007f\u202e ß 北京 🎈' };
  const text = jsonText(value);
  expect(text).toBe('{"content":"\\u009b2J\\u0085\\u007f\\u202e ß 北京 🎈"}');
  expect(JSON.parse(text)).toEqual(value);
});
