/**
 * Buffers for the writes of this thread's sockets, which are used again. V8 runs a full collection whenever some megabytes of
 * buffers have been allocated, and a broker writes each message once for every subscriber.
 */
const [bytesMin, bytesMax] = [4 * 1024, 1024 * 1024];
const buffersMax = 16;

const all = new Set<ArrayBufferLike>();
const free: ArrayBufferLike[] = [];

/** The contents are undefined. */
export function takeBuffer(length: number): Buffer {
  if (length < bytesMin || length > bytesMax || all.size - free.length >= buffersMax) return Buffer.allocUnsafe(length);
  const memory = free.pop() ?? Buffer.allocUnsafeSlow(bytesMax).buffer;
  all.add(memory);
  return Buffer.from(memory, 0, length);
}

/** Must be called once, when nothing reads the buffer any more. */
export function returnBuffer(bytes: Buffer): void {
  if (bytes.length >= bytesMin && all.has(bytes.buffer)) free.push(bytes.buffer);
}
