/** A request whose handler the short path has called, and how the ordinary path takes it over. */
import type { IncomingMessage } from 'node:http';
import type { FastifyReply } from 'fastify';

/** Checks a complete request and calls its handler, or refuses it for overload. Undefined if the ordinary path must refuse it. */
export type ShortRoute = (request: IncomingMessage, body: Buffer | undefined) => Begun | ShortResponse | undefined;

export interface ShortResponse {
  readonly status: number;
  /** Each ends with CRLF. */
  readonly headerLines: string;
  readonly json: string;
}

export interface Begun {
  readonly id: string;
  /** Of the handler. */
  readonly result: Promise<unknown>;
  /** Undefined if the ordinary path must send it. */
  responseTo(result: unknown): ShortResponse | undefined;
  /** Defined only for overload, whose refusals must cost less than the work. */
  refusalFor(error: unknown): ShortResponse | undefined;
  /** Waits for the result, and passes on what the handler has set on its reply. */
  finishWith(reply: FastifyReply): Promise<unknown>;
  /** Releases its share of the limits. */
  leave(): void;
  /** The client is gone. A failure is still counted and logged. */
  abandon(): void;
}

const handedOver = new WeakMap<IncomingMessage, Begun>();

export function handOver(request: IncomingMessage, begun: Begun): void {
  handedOver.set(request, begun);
}

/** Defined for a request that has passed every check, and whose handler must not run again. */
export function begunOf(request: IncomingMessage): Begun | undefined {
  return handedOver.get(request);
}
