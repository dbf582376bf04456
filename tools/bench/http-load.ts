/** Generates load over HTTP/1.1 with the given number of connections. Each has one request in flight at a time. */
import { HttpConnection, requestBytes, type Requests } from './http-connection.js';
import { LatencyHistogram } from './histogram.js';
import type { Caller } from './rounds.js';

export interface HttpLoad extends Requests {
  readonly url: string;
  readonly connections: number;
  /**
   * No new request is sent after `forMs`, or after `requests` requests. Every answer is awaited. Set one of the two.
   */
  readonly forMs?: number;
  readonly requests?: number;
  /** Where to record latencies. @default a new histogram */
  readonly latency?: LatencyHistogram;
}

export interface LoadResult {
  /** Answers received with the expected status. */
  readonly answers: number;
  readonly refused: number;
  readonly seconds: number;
  readonly perSecond: number;
  readonly latency: LatencyHistogram;
}

/**
 * A closed loop: each connection sends its next request after the answer to the previous one, so a slow server gets
 * fewer requests. The latencies are those of waiting clients, not of arrivals at a fixed rate.
 */
export async function runHttpLoad(load: HttpLoad): Promise<LoadResult> {
  if ((load.forMs === undefined) === (load.requests === undefined))
    throw new Error('a load ends after a time or after a number of requests');
  const requests = requestBytes(load.url, load);
  const latency = load.latency ?? new LatencyHistogram();
  const began = performance.now();
  const deadline = load.forMs === undefined ? Infinity : began + load.forMs;
  const { requests: total = Infinity } = load;
  let sent = 0;
  let answers = 0;
  let refused = 0;
  const run = async (): Promise<void> => {
    const connection = await HttpConnection.open(load.url, load);
    for (let sentAt = performance.now(); sentAt < deadline && sent < total; sentAt = performance.now()) {
      if (await connection.ask(requests[sent++ % requests.length]!)) {
        answers += 1;
        latency.record(performance.now() - sentAt);
      } else refused += 1;
    }
    connection.close();
  };
  await Promise.all(Array.from({ length: load.connections }, run));
  const seconds = (performance.now() - began) / 1_000;
  return { answers, refused, seconds, perSecond: answers / seconds, latency };
}

/** Callers with a connection each, which take the requests in turn, from the one at `first`. */
export function httpCallers(url: string, load: Requests, count: number, first = 0): Promise<Caller[]> {
  const requests = requestBytes(url, load);
  let sent = first;
  return Promise.all(
    Array.from({ length: count }, async () => {
      const connection = await HttpConnection.open(url, load);
      return { ask: () => connection.ask(requests[sent++ % requests.length]!), close: () => connection.close() };
    }),
  );
}

/** A batch is answered with success even if some of its items were refused. */
export function expectAllStored(body: Buffer): void {
  if (body.includes('"refused"')) throw new Error(`an item was refused: ${body.toString().slice(0, 500)}`);
}
