/** A batch may have this share of the hits before it. That bounds how far a stream is read beyond its cut. */
const batchShare = 0.25;

/**
 * Reads the hits of a stream until it ends or the signal aborts. Hits that are ready at the same time are passed on in batches,
 * because an event for each costs several times its merge. No hit is held back while the stream waits for I/O.
 */
export async function readStream<Hit>(
  stream: AsyncIterable<Hit>,
  { limit, signal }: { readonly limit: number; readonly signal: AbortSignal },
  onHits: (hits: readonly Hit[]) => void,
): Promise<void> {
  let batch: Hit[] = [];
  let count = 0;
  let isFlushScheduled = false;
  function flush(): void {
    if (batch.length === 0) return;
    const hits = batch;
    batch = [];
    onHits(hits);
  }
  function flushAsScheduled(): void {
    isFlushScheduled = false;
    flush();
  }
  try {
    for await (const hit of stream) {
      if (batch.length === 0 && signal.aborted) return;
      batch.push(hit);
      count += 1;
      if (count >= limit || batch.length >= batchShare * (count - batch.length)) {
        flush();
        if (signal.aborted) return;
      } else if (!isFlushScheduled) {
        isFlushScheduled = true;
        // A tick runs once no promise is ready to continue.
        process.nextTick(flushAsScheduled);
      }
    }
  } finally {
    flush();
  }
}
