/** Splits bytes into lines. Holds at most one line in memory. */

export interface SourceLine {
  /** Counts from 1. */
  readonly number: number;
  /** Position after the line, in bytes from the start of the file. */
  readonly end: number;
  /** Undefined when the line is too long. Its bytes were skipped. */
  readonly bytes: Buffer | undefined;
}

/** Lines end with LF or CRLF. The last line needs no line end. Empty lines are counted but not returned. */
export async function* splitLines(
  source: AsyncIterable<Buffer | string>,
  lineBytesMax: number,
): AsyncGenerator<SourceLine> {
  let pending: Buffer[] = [];
  let pendingBytes = 0;
  let tooLong = false;
  let number = 0;
  let position = 0;
  const take = (): SourceLine | undefined => {
    number += 1;
    const bytes = tooLong ? undefined : withoutEnd(Buffer.concat(pending), number === 1);
    [pending, pendingBytes, tooLong] = [[], 0, false];
    return bytes?.length === 0 ? undefined : { number, end: position, bytes };
  };
  for await (const piece of source) {
    const chunk = typeof piece === 'string' ? Buffer.from(piece) : piece;
    let start = 0;
    for (let end = chunk.indexOf(0x0a); ; end = chunk.indexOf(0x0a, start)) {
      const part = chunk.subarray(start, end === -1 ? chunk.length : end);
      pendingBytes += part.length;
      position += part.length;
      if (pendingBytes > lineBytesMax) [pending, tooLong] = [[], true];
      else if (part.length > 0) pending.push(part);
      if (end === -1) break;
      position += 1;
      start = end + 1;
      const line = take();
      if (line !== undefined) yield line;
    }
  }
  if (pendingBytes > 0) {
    const line = take();
    if (line !== undefined) yield line;
  }
}

function withoutEnd(line: Buffer, first: boolean): Buffer {
  const start = first && line[0] === 0xef && line[1] === 0xbb && line[2] === 0xbf ? 3 : 0;
  const end = line.at(-1) === 0x0d ? line.length - 1 : line.length;
  const content = line.subarray(start, Math.max(start, end));
  return content.every((byte) => byte === 0x20 || byte === 0x09) ? content.subarray(0, 0) : content;
}
