/**
 * A feed is a stream between a client and the broker. It loses nothing until it ends, and nothing of it outlasts its end.
 *
 * ```text
 * message   kind (u8) | form (u8) | number (f64) | count of texts (u16) | from, topics (each: length (u16) | bytes) | payload
 *
 * client                                 broker
 *                           <---------   opened
 * subscribe, unsubscribe    --------->
 * publish                   --------->
 *                           <---------   answer     to each of these three, in order; for publish, `number` counts subscribers
 * post                      --------->              a publish to several topics, without an answer
 *                           <---------   delivery   of a publish or post, without the topics of a post
 * taken                     --------->              `number` bytes have arrived so far; also a sign of life
 * end                       --------->
 * ```
 */
import type { Binary } from '../../core/store/rows.js';
import { malformed } from './frames.js';

/** Sent by index. */
const kinds = ['opened', 'subscribe', 'unsubscribe', 'publish', 'answer', 'post', 'delivery', 'taken', 'end'] as const;
const headBytes = 12;
const textBytesMax = 1_024;
const empty = /* @__PURE__ */ Buffer.alloc(0);

export const payloadBytesMax = 1024 * 1024;
/** The broker sends no more while a client has not taken this much. */
export const feedWindowBytes = 1024 * 1024;
export const subscriptionsMax = 100_000;

export interface FeedMessage {
  readonly kind: (typeof kinds)[number];
  /** How the receiver reads the payload. */
  readonly form: number;
  readonly number: number;
  readonly from: Binary;
  readonly topics: readonly Binary[];
  readonly payload: Buffer;
}

export function encodeFeedMessage(message: Pick<FeedMessage, 'kind'> & Partial<FeedMessage>): Buffer {
  const { kind, form = 0, number = 0, from = '', topics = [], payload = empty } = message;
  const texts = [from, ...topics];
  const body = Buffer.allocUnsafe(texts.reduce((sum, text) => sum + 2 + text.length, headBytes + payload.length));
  body[0] = kinds.indexOf(kind);
  body[1] = form;
  let at = body.writeUInt16LE(texts.length, body.writeDoubleLE(number, 2));
  for (const text of texts) {
    at = body.writeUInt16LE(text.length, at);
    at += body.write(text, at, 'latin1');
  }
  body.set(payload, at);
  return body;
}

/** Turns the body of a publish or a post into that of its delivery, without a copy of the payload. The body is overwritten. */
export function deliveryIn(body: Buffer, { kind, from, payload }: FeedMessage): Buffer {
  body[0] = kinds.indexOf('delivery');
  const keptBytes = headBytes + 2 + from.length;
  const start = body.length - payload.length - keptBytes;
  if (kind === 'publish' || start <= 0) return body;
  body.writeUInt16LE(1, headBytes - 2);
  return body.copyWithin(start, 0, keptBytes).subarray(start);
}

/** @throws EngramError `invalid_argument` */
export function decodeFeedMessage(body: Buffer): FeedMessage {
  const kind = body.length >= headBytes && kinds[body[0]!];
  if (!kind) throw malformed('a message of an unknown kind');
  const texts: Binary[] = [];
  let at = headBytes;
  for (let left = body.readUInt16LE(at - 2); left > 0; left--) {
    const length = at + 2 <= body.length ? body.readUInt16LE(at) : Infinity;
    if (length > textBytesMax || (at += 2 + length) > body.length) throw malformed('a message without a valid topic');
    texts.push(body.toString('latin1', at - length, at));
  }
  if (body.length - at > payloadBytesMax) throw malformed(`a message of ${body.length} bytes`);
  const from = texts.shift() ?? '';
  return { kind, form: body[1]!, number: body.readDoubleLE(2), from, topics: texts, payload: body.subarray(at) };
}
