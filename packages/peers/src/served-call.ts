import type { FailureContext } from './error-detail.js';

/** The part of a grpc-js server call that a forwarded call has too. */
export interface ServedCall {
  /** Whether the caller has cancelled the call or disconnected. */
  readonly cancelled: boolean;
  readonly metadata: {
    /** The values of a key. */
    get(key: string): readonly (string | Buffer)[];
  };
  /** Address of the client, or id of the node that forwarded the call. */
  getPeer(): string;
  /** The deadline of the client: a date, or milliseconds since 1970; infinite without a deadline. */
  getDeadline(): Date | number;
  /** Calls the listener when the caller cancels or disconnects. */
  once(event: 'cancelled', listener: () => void): unknown;
}

/** The result of a call with one request and one answer. */
export type CallResult =
  | {
      readonly outcome: 'answered';
      readonly response: Buffer;
      readonly metadata: ReadonlyMap<string, string> | undefined;
    }
  | { readonly outcome: 'failed'; readonly error: unknown; readonly context: FailureContext };

/** Answers a call that did not arrive through grpc-js. Never rejects. */
export type CallHandler = (method: string, request: Buffer, call: ServedCall) => Promise<CallResult>;
