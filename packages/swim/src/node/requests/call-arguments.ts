/** Checks what applications pass to the methods of a node. */
import { EngramError, OptionsError, parseNodeId, type NodeId } from '@engram/kernel';
import { checkOptions, describeValue, isWellFormed } from '@engram/kernel/internal/core';
import { isBytes } from '@engram/kernel/internal/realms';
import { timeoutMsMax } from '../../core/requests/frames.js';
import { isTopic, topicBytesMax } from '../../core/transport/codec.js';
import type { SwimMember } from '../membership/member-view.js';
import type { Payload, Waiting } from '../swim-node.js';
import type { QueryOptions, RequestOptions } from './swim-requests.js';

export const defaultTimeoutMs = 10_000;

export interface CallOptions {
  /** Empty for the handler without a topic; undefined for a message. */
  readonly topic: string | undefined;
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
  /** The call alone is no reason to keep its connection. */
  readonly isRare?: boolean;
  /** The size that the member must take. @default the length of the payload */
  readonly checkedBytes?: number;
}

export interface SendOptions extends Waiting {
  readonly reliable?: boolean;
}

const encoder = new TextEncoder();
const knownToWaiting = { signal: true };
const knownToSend = { signal: true, reliable: true };
const knownToRequest = { topic: true, timeoutMs: true, signal: true };
const knownToQuery = { ...knownToRequest, filter: true };

/** A copy, because the payload may wait while the application reuses its buffer. */
export function bytesOf(payload: Payload): Uint8Array {
  if (typeof payload === 'string') return encoder.encode(wellFormed('text', payload));
  if (isBytes(payload)) return new Uint8Array(payload);
  const view: unknown = payload;
  if (ArrayBuffer.isView(view)) return new Uint8Array(view.buffer, view.byteOffset, view.byteLength).slice();
  throw new EngramError('invalid_argument', `only bytes and text can be sent, not ${describeValue(payload)}`, {
    hint: 'Write an object as text with JSON.stringify.',
  });
}

export function wellFormed(what: string, text: string): string {
  if (typeof text !== 'string' || isWellFormed(text)) return text;
  throw new EngramError(
    'invalid_argument',
    `the ${what} contains half of a surrogate pair, which UTF-8 cannot express`,
    {
      hint: 'Replace it with toWellFormed().',
    },
  );
}

export function nameOf(member: string | { readonly name: string }): NodeId {
  return parseNodeId(typeof member === 'object' && member !== null && 'name' in member ? member.name : member);
}

export function topicOf(topic: unknown): string {
  if (topic === undefined || (isTopic(topic) && isWellFormed(topic))) return topic ?? '';
  throw new OptionsError('topic', `must have 1 to ${topicBytesMax} bytes of UTF-8, not ${describeValue(topic)}`);
}

/** Checks the options of a method that has only `signal`. */
export function signalOf(method: string, options: Waiting | undefined): AbortSignal | undefined {
  if (options === undefined) return undefined;
  checkOptions(method, options, knownToWaiting);
  return options.signal;
}

export function checkSendOptions(options: SendOptions | undefined): void {
  if (options !== undefined) checkOptions('send', options, knownToSend);
}

export function requestOptionsOf(options: RequestOptions | undefined): CallOptions {
  if (options !== undefined) checkOptions('request', options, knownToRequest);
  return checkedCall(options ?? {});
}

function checkedCall(options: RequestOptions): CallOptions {
  const { topic, timeoutMs = defaultTimeoutMs, signal } = options;
  if (typeof timeoutMs !== 'number' || !(timeoutMs > 0 && timeoutMs <= timeoutMsMax))
    throw new OptionsError('timeoutMs', `must be above 0 and at most ${timeoutMsMax}, not ${describeValue(timeoutMs)}`);
  if (signal !== undefined && typeof signal?.throwIfAborted !== 'function')
    throw new OptionsError('signal', 'must be an AbortSignal; that of a controller is controller.signal');
  return { topic: topicOf(topic), timeoutMs, signal };
}

export function queryOptionsOf<M>(options: QueryOptions<M>): CallOptions {
  checkOptions('query', options, knownToQuery);
  const { filter } = options;
  if (filter !== undefined && typeof filter !== 'function')
    throw new OptionsError(
      'filter',
      `must be a function such as ({ metadata }) => metadata?.role === 'worker', not ${describeValue(filter)}`,
    );
  return checkedCall(options);
}

export function isSelected<M>(member: SwimMember<M>, { filter }: Pick<QueryOptions<M>, 'filter'>): boolean {
  const verdict: unknown = filter === undefined || filter(member);
  // A promise would select every member.
  if (typeof (verdict as Partial<PromiseLike<unknown>> | undefined)?.then === 'function')
    throw new OptionsError('filter', 'must return true or false, not a promise');
  return Boolean(verdict);
}
