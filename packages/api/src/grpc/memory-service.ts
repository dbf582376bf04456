import { EngramError } from '@engram/kernel';
import {
  draftOf,
  memoryCalls,
  optionsOfItems,
  resultMessage,
  writeOptionsOf,
  type MemoryOperations,
  type OperationsFor,
} from '@engram/engine/internal/node';
import type { CompleteHandlers, MemoryDefinition, StoreStreamRequest, StoreStreamResponse } from '@engram/rpc';
import { SessionTracker } from '@engram/rpc/internal/headers';
import { KeyOrder, type Checked } from '../key-order.js';
import type { ServerMetrics } from '../metrics/index.js';
import { pipelined } from '../pipelined.js';
import type { Tracing } from '../tracing/tracing.js';
import { untilStopping } from './until-stopping.js';

/** The part of the metrics that gRPC needs. */
export type GrpcMetrics = Pick<ServerMetrics, 'succeeded' | 'failed' | 'answeredForwarded' | 'batchItems'>;

export interface MemoryServiceOptions {
  readonly operationsFor: OperationsFor;
  /** Time limit of a recall that does not name one, in milliseconds. */
  readonly recallTimeoutMs: number;
  readonly metrics?: GrpcMetrics | undefined;
  /** Largest message that is sent. A page of a list is shortened to fit. */
  readonly messageBytesMax: number;
  /** Maximum number of concurrent store streams. Further ones are refused as overloaded. */
  readonly storeStreamsMax: number;
  /** Aborts when the server stops. Streams then end between two batches. */
  readonly stopping: AbortSignal;
  /** @default nothing is traced */
  readonly tracing?: Tracing | undefined;
}

/**
 * Maximum number of drafts in one batch of a stream. One batch is one sync of the disk. Larger batches gain nothing
 * and delay other requests.
 */
export const batchDraftsMax = 1_000;
/** How long a client should wait when the maximum number of streams is reached. */
const retryAfterMs = 1_000;

/** Implements the Memory service of `engram.v1` with an engine. */
export function memoryService({
  metrics,
  storeStreamsMax,
  stopping,
  tracing,
  ...options
}: MemoryServiceOptions): CompleteHandlers<typeof MemoryDefinition> {
  const { operationsFor } = options;
  const calls = memoryCalls(options);
  let storeStreams = 0;
  return {
    ...(tracing?.followCalls(calls) ?? calls),
    async *storeStream(batches, call) {
      if (storeStreams >= storeStreamsMax) throw tooManyStreams(storeStreams);
      storeStreams += 1;
      try {
        const written = new SessionTracker();
        const order = new KeyOrder();
        const answers = pipelined(untilStopping(batches, stopping), async (batch) => {
          call.checkDeadline();
          const operations = operationsFor(call);
          const store = (): Promise<StoreStreamResponse> => storeBatch(operations, order, metrics, batch);
          const answer = await (tracing?.followCall('storeStream', call, store) ?? store());
          return { answer, session: operations.session };
        });
        for await (const { answer, session } of answers) {
          // The batches are in order only here, so the token covers all batches up to this one.
          written.recordWrite(session);
          yield { ...answer, session: written.token };
        }
      } finally {
        storeStreams -= 1;
      }
    },
  };
}

/** Each draft is stored or refused by itself. A batch that is invalid as a whole ends the stream. */
async function storeBatch(
  operations: Pick<MemoryOperations, 'storeBatch'>,
  order: KeyOrder,
  metrics: GrpcMetrics | undefined,
  batch: StoreStreamRequest,
): Promise<StoreStreamResponse> {
  const { sequence, drafts } = batch;
  const startedAt = performance.now();
  if (drafts.length === 0 || drafts.length > batchDraftsMax) {
    throw new EngramError(
      'invalid_argument',
      `drafts holds ${drafts.length} memories in batch ${sequence}; a batch has 1 to ${batchDraftsMax}.`,
      { details: { field: 'drafts' } },
    );
  }
  const items = drafts.map((message): Checked => {
    try {
      return { draft: draftOf(message) };
    } catch (error) {
      if (!(error instanceof EngramError)) throw error;
      return { error };
    }
  });
  const options = writeOptionsOf(batch);
  const results = await order.store(items, (round, places) =>
    operations.storeBatch(round, optionsOfItems(options, places)),
  );
  metrics?.batchItems(results);
  metrics?.succeeded('store_batch', (performance.now() - startedAt) / 1_000);
  return { sequence, results: results.map(resultMessage) };
}

function tooManyStreams(open: number): EngramError {
  return new EngramError(
    'overloaded',
    `${open} streams are storing, which is the limit of this node; this one was not processed.`,
    {
      hint: 'Wait for another stream to end, or share one stream between several producers.',
      details: { retryAfterMs },
    },
  );
}
