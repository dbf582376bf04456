import type { NodeId } from '@engram/kernel';
import { isClusterId, isNodeId } from '@engram/kernel/internal/core';
import { isBytes } from '@engram/kernel/internal/realms';
import { Packr } from '@engram/kernel/internal/packr';
import { isStreamLimit, isTopic, termsFields, termsOf, unpackArray } from '../transport/codec.js';
import type { Terms } from '../transport/wire.js';

/** Why a member did not answer a request. The position in this list is sent. */
export const failures = ['no-handler', 'handler-failed', 'answer-too-large', 'answer-dropped', 'busy', 'late'] as const;
export type Failure = (typeof failures)[number];

/** The text with which a member that leaves refuses a request as `busy`. */
export const leavingText = 'leaving';

/** Limit of the text of a failure, in characters. */
export const failureTextMax = 1_024;
/** The longest delay that timers support. */
export const timeoutMsMax = 2 ** 31 - 1;

/**
 * What follows the hello on a kept connection. The side that opened it calls, and the other side answers in any order.
 *
 *     caller                        member
 *       | --- hello --------------> |    see `hello.ts`
 *       | <------------ welcome --- |    or failure(0, busy)
 *       | --- terms --------------> |    if the welcome has terms
 *       | --- request(1) ---------> |
 *       | --- message(2) ---------> |
 *       | <---------- answer(2) --- |
 *       | --- cancel(1) ----------> |
 *       | <------------- credit --- |
 */
export type CallMessage =
  | {
      readonly kind: 'welcome';
      readonly name: NodeId;
      readonly generation: number;
      readonly clusterId?: string | undefined;
      readonly terms?: Terms | undefined;
    }
  | { readonly kind: 'terms'; readonly terms: Terms; readonly relay?: Hop | undefined }
  | {
      readonly kind: 'request';
      readonly id: number;
      readonly timeoutMs: number;
      /** Empty for the handler without a topic. */
      readonly topic: string;
      readonly bytes: Uint8Array;
    }
  | { readonly kind: 'message'; readonly id: number; readonly bytes: Uint8Array }
  | { readonly kind: 'cancel'; readonly id: number }
  | Reply
  | { readonly kind: 'credit' }
  /** A kind that only a later version knows. It counts for the credit, and is skipped. */
  | { readonly kind: 'unknown'; readonly number: number };

/** A member that must take the frames of a connection: its other end, or its relay. */
export interface Hop {
  readonly name: NodeId;
  /** Undefined if the member has told no terms. */
  readonly streamBytesMax: number | undefined;
}

export type Reply =
  | { readonly kind: 'answer'; readonly id: number; readonly bytes: Uint8Array }
  | {
      readonly kind: 'failure';
      readonly id: number;
      readonly failure: Failure;
      readonly text: string;
      /** The code and the details of what the handler threw, as the driver encodes them. */
      readonly errorParts?: Uint8Array | undefined;
    };

/** On the wire: a msgpack array of the tag, the credit, the number of the message, and its fields. */
export interface CallFrame {
  /** The sender's `clusterTag`, or 0. Every frame has it, because either side may learn its cluster id at any time. */
  readonly tag: number;
  /** Bytes that the sender has read since its last frame. */
  readonly credit: number;
  readonly message: CallMessage;
}

const packr = new Packr({ useRecords: false });
const numberOf = { welcome: 0, request: 1, message: 2, cancel: 3, answer: 4, failure: 5, credit: 6, terms: 7 } as const;
const kindCount = Object.keys(numberOf).length;

export function encodeCallFrame({ tag, credit, message }: CallFrame): Uint8Array {
  const number = message.kind === 'unknown' ? message.number : numberOf[message.kind];
  return packr.pack([tag, credit, number, ...fieldsOf(message)]);
}

/** Decodes untrusted bytes, and skips further fields. Never throws. A payload shares its memory with `bytes`. */
export function decodeCallFrame(bytes: Uint8Array): CallFrame | undefined {
  const items = unpackArray(bytes) ?? [];
  const [tag, credit] = items;
  const message = messageOf(items);
  return message && isWhole(tag) && isWhole(credit) ? { tag, credit, message } : undefined;
}

function fieldsOf(message: CallMessage): readonly unknown[] {
  switch (message.kind) {
    case 'welcome':
      return [
        message.name,
        message.generation,
        message.clusterId ?? '',
        ...(message.terms ? termsFields(message.terms) : []),
      ];
    case 'terms':
      return [...termsFields(message.terms), message.relay?.name ?? '', message.relay?.streamBytesMax ?? 0];
    case 'request':
      return [message.id, message.timeoutMs, message.topic, message.bytes];
    case 'message':
    case 'answer':
      return [message.id, message.bytes];
    case 'cancel':
      return [message.id];
    case 'failure':
      return [
        message.id,
        failures.indexOf(message.failure),
        message.text,
        ...(message.errorParts ? [message.errorParts] : []),
      ];
    case 'credit':
    case 'unknown':
      return [];
  }
}

function messageOf(items: readonly unknown[]): CallMessage | undefined {
  const [, , number, id, a, b, c] = items;
  if (number === numberOf.credit) return { kind: 'credit' };
  if (number === numberOf.welcome) return welcomeOf(items.slice(3));
  if (number === numberOf.terms) return callerTermsOf(items.slice(3));
  if (isWhole(number) && number >= kindCount) return { kind: 'unknown', number };
  if (!isWhole(id)) return undefined;
  switch (number) {
    case numberOf.request:
      return isWhole(a) && a <= timeoutMsMax && (b === '' || isTopic(b)) && isBytes(c)
        ? { kind: 'request', id, timeoutMs: a, topic: b, bytes: c }
        : undefined;
    case numberOf.message:
      return isBytes(a) ? { kind: 'message', id, bytes: a } : undefined;
    case numberOf.cancel:
      return { kind: 'cancel', id };
    case numberOf.answer:
      return isBytes(a) ? { kind: 'answer', id, bytes: a } : undefined;
    case numberOf.failure: {
      // A later version may know further causes. The handler may have run.
      const failure = isWhole(a) ? (failures[a] ?? 'handler-failed') : undefined;
      if (!failure || typeof b !== 'string' || b.length > failureTextMax) return undefined;
      return { kind: 'failure', id, failure, text: b, ...(isBytes(c) && { errorParts: c }) };
    }
    default:
      return undefined;
  }
}

function welcomeOf([name, generation, clusterId, ...rest]: readonly unknown[]): CallMessage | undefined {
  if (!isNodeId(name) || !isWhole(generation) || !(clusterId === '' || isClusterId(clusterId))) return undefined;
  const terms = termsOf(rest);
  return { kind: 'welcome', name, generation, ...(clusterId !== '' && { clusterId }), ...(terms && { terms }) };
}

function callerTermsOf(fields: readonly unknown[]): CallMessage | undefined {
  const terms = termsOf(fields);
  const [name, streamBytesMax] = fields.slice(3);
  if (!terms || !(streamBytesMax === 0 || isStreamLimit(streamBytesMax))) return undefined;
  if (name === '') return { kind: 'terms', terms };
  return isNodeId(name)
    ? { kind: 'terms', terms, relay: { name, streamBytesMax: streamBytesMax || undefined } }
    : undefined;
}

function isWhole(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}
