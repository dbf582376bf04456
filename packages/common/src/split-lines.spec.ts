import { describe, expect, test } from 'vitest';
import { splitLines } from './split-lines.js';

async function linesOf(
  pieces: readonly (string | Buffer)[],
  lineBytesMax = 1_000,
): Promise<[number, string | undefined, number][]> {
  const lines: [number, string | undefined, number][] = [];
  for await (const { number, bytes, end } of splitLines(from(pieces), lineBytesMax))
    lines.push([number, bytes?.toString(), end]);
  return lines;
}

async function* from<T>(items: readonly T[]): AsyncGenerator<T> {
  yield* items;
}

describe('lines', () => {
  test('end with LF or CRLF, and the last one needs no end', async () => {
    expect(await linesOf(['a\r\nb\nc'])).toEqual([
      [1, 'a', 3],
      [2, 'b', 5],
      [3, 'c', 6],
    ]);
  });

  test('that are empty are counted but not returned', async () => {
    expect(await linesOf(['\n\r\n \t\nx\n\n'])).toEqual([[4, 'x', 8]]);
  });

  test('may span several chunks', async () => {
    expect(await linesOf(['a', 'b', '\r', '\n', '', 'c\nd'])).toEqual([
      [1, 'ab', 4],
      [2, 'c', 6],
      [3, 'd', 7],
    ]);
  });

  test('that are too long are skipped without buffering them, and the next one is read', async () => {
    expect(await linesOf(['xxx', 'xxx', 'xxx\nab\n'], 5)).toEqual([
      [1, undefined, 10],
      [2, 'ab', 13],
    ]);
  });

  test('start after a byte order mark', async () => {
    expect(await linesOf(['\uFEFF{}\n{}'])).toEqual([
      [1, '{}', 6],
      [2, '{}', 8],
    ]);
  });
});
