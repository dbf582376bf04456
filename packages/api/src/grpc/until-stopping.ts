import { EngramError } from '@engram/kernel';

/**
 * Passes items on until the signal aborts, then fails with `shutting_down`. An item that is being processed at that
 * time is finished first, so a stream ends between two batches and never within one.
 */
export async function* untilStopping<Item>(source: AsyncIterable<Item>, signal: AbortSignal): AsyncGenerator<Item> {
  const items = source[Symbol.asyncIterator]();
  let wake: ((why: 'stopped') => void) | undefined;
  const stop = (): void => wake?.('stopped');
  signal.addEventListener('abort', stop, { once: true });
  try {
    while (!signal.aborted) {
      // A race against one lasting promise would keep every item until the stream ends.
      const first = await new Promise<IteratorResult<Item> | 'stopped'>((resolve, reject) => {
        wake = resolve;
        items.next().then(resolve, reject);
      });
      if (first === 'stopped') break;
      if (first.done === true) return;
      yield first.value;
    }
    throw new EngramError('shutting_down', 'The server is stopping; every acknowledged batch is durable.', {
      hint: 'Continue with a new stream on another node, or on this one once it is back.',
    });
  } finally {
    signal.removeEventListener('abort', stop);
  }
}
