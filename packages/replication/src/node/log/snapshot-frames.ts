/**
 * The messages of a connection that carries a snapshot. Each begins with its kind. The receiver sends one `credit` for each chunk
 * that it has room for, so neither side holds more than a window of chunks.
 */
export const frames = {
  /** The position, in decimal digits. Further fields may follow a space. */
  begin: 0,
  chunk: 1,
  end: 2,
  /** The reason, as text. */
  failed: 3,
  /** The application is still at work. */
  alive: 4,
  credit: 5,
} as const;

const kinds: ReadonlySet<number> = new Set(Object.values(frames));

/** Whether the frame has a kind of a later release. Both sides skip it. */
export const isUnknownFrame = (frame: Uint8Array): boolean => frame.length > 0 && !kinds.has(frame[0]!);

export const chunkBytesMax = 256 * 1024;
export const windowChunks = 8;

export function frameOf(kind: keyof typeof frames, body: Uint8Array | string = ''): Buffer {
  return Buffer.concat([Uint8Array.of(frames[kind]), typeof body === 'string' ? Buffer.from(body) : body]);
}
