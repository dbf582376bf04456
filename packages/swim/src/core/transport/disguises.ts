/**
 * Version 2 of the protocol rejects every unknown kind and every further field. So a message for a peer that may speak only
 * that version poses as one that it knows. Only the codecs use this file, and it goes when version 2 does.
 *
 *     terms                  a user message, after the request of the frame
 *     opening                a ping whose view spells a word
 *     dial-back              a nack that belongs to no probe
 *     the parts of an error  the answer to call 0, just before the failure
 *     the long count         a count of items below 16 in three bytes
 */
import type { NodeId } from '@engram/kernel';
import { headerBytes, openingPurposes, openingToken, type WireMessage } from './wire.js';

/** The last four bytes of each opening: "kept", "back" and "thru". */
const marks = { hello: 0x6b_65_70_74, callback: 0x62_61_63_6b, tunnel: 0x74_68_72_75 } as const;
const termsTarget = 'engram.terms' as NodeId;

/** No call has this id. An answer with it carries the code and the details of the failure that follows it at once. */
export const errorPartsId = 0;

/** The form of an opening or a dial-back that version 2 reads. Every other message is returned as it is. */
export function disguise(message: WireMessage): WireMessage {
  if (message.kind === 'opening' && message.isDisguised)
    return { kind: 'ping', seq: message.token, target: message.target, view: marks[message.purpose] };
  if (message.kind === 'dial-back' && message.isDisguised) return { kind: 'nack', seq: marks.callback };
  return message;
}

/** The reverse of `disguise`. */
export function undisguise(message: WireMessage, isInFrame: boolean): WireMessage {
  if (message.kind === 'nack' && message.seq === marks.callback) return { kind: 'dial-back', isDisguised: true };
  if (message.kind !== 'ping' || !isInFrame) return message;
  const { seq: token, target, view } = message;
  const purpose = openingPurposes.find((known) => marks[known] === view);
  const isOpening = purpose !== undefined && (purpose === 'callback' || token === openingToken);
  return isOpening ? { kind: 'opening', purpose, target, token, isDisguised: true } : message;
}

/** Version 2 serves the first request of a frame, and ignores what follows it. */
export function disguiseTerms(encoded: Uint8Array): WireMessage {
  return { kind: 'message', target: termsTarget, generation: 1, bytes: encoded };
}

/** The encoded terms in a message of a frame, if it has any. `earlier` are the messages before it. */
export function undisguiseTerms(message: WireMessage, earlier: readonly WireMessage[]): Uint8Array | undefined {
  if (message.kind !== 'message' || message.target !== termsTarget) return undefined;
  const followsRequest = earlier.some(({ kind }) => kind !== 'claim' && kind !== 'cluster-id');
  return followsRequest ? message.bytes : undefined;
}

/**
 * Whether a packet writes a small count of items in three bytes.
 *
 * - In an ack, the sender reads short probes.
 * - In a frame of the membership protocol, it runs 0.8.0 or later. A member of 0.9.0 refuses a peer whose frames lack it.
 * - In a disguised hello, it speaks version 3 or later, so the welcome may have terms.
 */
export function hasLongCount(packet: Uint8Array): boolean {
  return packet[headerBytes] === 0xdc && packet[headerBytes + 1] === 0 && (packet[headerBytes + 2] as number) < 16;
}

/** Whether a packet writes its count of items in one byte. */
export function hasShortCount(packet: Uint8Array): boolean {
  return (packet[headerBytes] ?? 0) >>> 4 === 0x9;
}
