import type { NodeId } from '@engram/kernel';
import { nameAt, tagAt } from '../transport/codec.js';
import { hashText } from './digest.js';

/**
 * A probe between members that have nothing to tell each other. It names no sender, because a member with the same view
 * knows the sender as the sender knows itself.
 *
 *     a -> short-ping -> b -> short-ack -> a
 *     a -> short-ping -> b -> short-ack(wantsPing) -> a -> ping(b) -> b -> ack -> a
 *
 * Each is a whole datagram of one letter and numbers of four bytes. They are sent only to a member that has offered to read
 * them. Their length is fixed, so a further field needs a ping.
 */
export type ShortProbe =
  /** `target` is from `shortName`, and `view` is as in a ping. */
  | { readonly kind: 'short-ping'; readonly seq: number; readonly target: number; readonly view: number }
  /** `wantsPing`: the member is alive, but has another view or something to tell. */
  | { readonly kind: 'short-ack'; readonly seq: number; readonly wantsPing: boolean };

/** "p", "a" and "w". All other packets begin with "S". */
const letters = { ping: 0x70, ack: 0x61, wantsPing: 0x77 } as const;
const pingBytes = 13;
const ackBytes = 5;

/** Encodes a whole datagram. */
export function encodeShortProbe(probe: ShortProbe): Uint8Array {
  const bytes = new Uint8Array(probe.kind === 'short-ping' ? pingBytes : ackBytes);
  write(bytes, 1, probe.seq);
  if (probe.kind === 'short-ack') bytes[0] = probe.wantsPing ? letters.wantsPing : letters.ack;
  else {
    bytes[0] = letters.ping;
    write(bytes, 5, probe.target);
    write(bytes, 9, probe.view);
  }
  return bytes;
}

/** Undefined for every other datagram. Never throws. */
export function decodeShortProbe(bytes: Uint8Array): ShortProbe | undefined {
  const letter = bytes[0];
  if (bytes.length === pingBytes && letter === letters.ping)
    return { kind: 'short-ping', seq: read(bytes, 1), target: read(bytes, 5), view: read(bytes, 9) };
  if (bytes.length === ackBytes && (letter === letters.ack || letter === letters.wantsPing))
    return { kind: 'short-ack', seq: read(bytes, 1), wantsPing: letter === letters.wantsPing };
  return undefined;
}

/** A hash of a member's id and of its cluster, as the header of a packet names it. */
export function shortName(id: NodeId, header: Uint8Array, clusterTag = read(header, tagAt)): number {
  return hashText(id, read(header, nameAt) ^ clusterTag);
}

// A `DataView` would move the few bytes out of the heap, which costs more than all the rest.
function write(bytes: Uint8Array, at: number, value: number): void {
  for (let i = 0; i < 4; i++) bytes[at + i] = value >>> (24 - 8 * i);
}

function read(bytes: Uint8Array, at: number): number {
  let value = 0;
  for (let i = 0; i < 4; i++) value = value * 256 + (bytes[at + i] as number);
  return value;
}
