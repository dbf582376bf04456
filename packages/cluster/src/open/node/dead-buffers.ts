const bytesMax = 2 * 1024 * 1024;
let bytes = 0;

/**
 * Collects the young generation after every few megabytes of messages, if the process exposes `gc`. A broker makes many buffers and
 * few objects, so V8 would leave the buffers to full collections, which then take a third of its time.
 */
export function noteMessage(length: number): void {
  if ((bytes += length) < bytesMax) return;
  bytes = 0;
  globalThis.gc?.({ type: 'minor' });
}
