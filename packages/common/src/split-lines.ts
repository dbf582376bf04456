/** Splits bytes into lines. Holds at most one line in memory. */
import { LineSplitter, type Line } from '@engram/kernel/internal/node';

/** Lines end with LF or CRLF. The last line needs no line end. Empty lines are counted but not returned. */
export async function* splitLines(source: AsyncIterable<Buffer | string>, lineBytesMax: number): AsyncGenerator<Line> {
  const splitter = new LineSplitter(lineBytesMax);
  for await (const piece of source)
    yield* filled(splitter.push(typeof piece === 'string' ? Buffer.from(piece) : piece));
  yield* filled(splitter.end());
}

function* filled(lines: Iterable<Line>): Generator<Line> {
  for (const line of lines) {
    const bytes = line.bytes && withoutEnd(line.bytes, line.number === 1);
    if (bytes?.length !== 0) yield { ...line, bytes };
  }
}

function withoutEnd(line: Buffer, first: boolean): Buffer {
  const start = first && line[0] === 0xef && line[1] === 0xbb && line[2] === 0xbf ? 3 : 0;
  const end = line.at(-1) === 0x0d ? line.length - 1 : line.length;
  const content = line.subarray(start, Math.max(start, end));
  return content.every((byte) => byte === 0x20 || byte === 0x09) ? content.subarray(0, 0) : content;
}
