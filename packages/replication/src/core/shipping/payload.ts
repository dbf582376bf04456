import { EngramError } from '@engram/kernel';
import type { Position } from './epoch-history.js';

/**
 * The decoded payload of a log entry. Entries of the protocol begin with 0xc1, the only byte that msgpack never uses:
 *
 * ```text
 * epoch-open   c1 01 00
 * reappended   c1 01 01  u64 epoch  u64 seq  operation         (little-endian; the original position of the entry)
 * ```
 *
 * An operation that begins with 0xc1 is written as reappended at its own position, which every release reads.
 */
export type EntryPayload =
  /** The first entry of an epoch. There is nothing to apply. */
  | { readonly kind: 'epoch-open' }
  /** A diverged entry that the current log contains again. */
  | { readonly kind: 'reappended'; readonly original: Position; readonly operation: Uint8Array }
  | { readonly kind: 'operation'; readonly operation: Uint8Array };

const marker = 0xc1;
const version = 1;
const kinds = { 'epoch-open': 0, reappended: 1 } as const;
const takenUpHeaderBytes = 19;

/** The payload of the first entry of every epoch. */
export const epochOpenPayload: Uint8Array = Uint8Array.of(marker, version, kinds['epoch-open']);

/** Returns the payload of a reappended entry, which contains its original position. */
export function reappendedPayload(original: Position, operation: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(takenUpHeaderBytes + operation.length);
  bytes[0] = marker;
  bytes[1] = version;
  bytes[2] = kinds['reappended'];
  setUint64(bytes, 3, original.epoch);
  setUint64(bytes, 11, original.seq);
  bytes.set(operation, takenUpHeaderBytes);
  return bytes;
}

/** Returns the payload of a new entry at `position`. */
export function operationPayload(position: Position, operation: Uint8Array): Uint8Array {
  return isControl(operation) ? reappendedPayload(position, operation) : operation;
}

export function isControl(payload: Uint8Array): boolean {
  return payload[0] === marker;
}

export function isReadable(payload: Uint8Array): boolean {
  if (payload[0] !== marker) return true;
  return (
    payload[1] === version &&
    ((payload[2] === kinds['epoch-open'] && payload.length === epochOpenPayload.length) ||
      (payload[2] === kinds['reappended'] && payload.length >= takenUpHeaderBytes))
  );
}

/**
 * Decodes a payload. The result shares memory with `payload`.
 * @throws EngramError `log_damaged` if the payload begins like one of the protocol but is unknown
 */
export function readPayload(payload: Uint8Array): EntryPayload {
  if (payload[0] !== marker) return { kind: 'operation', operation: payload };
  if (!isReadable(payload)) {
    throw new EngramError(
      'log_damaged',
      `a log entry begins like one of the protocol, but version ${payload[1]} kind ${payload[2]} with ${payload.length} bytes is none`,
      {
        hint: 'The entry was written by a newer release: run that release on this data directory.',
      },
    );
  }
  if (payload[2] === kinds['epoch-open']) return { kind: 'epoch-open' };
  const original = { epoch: uint64At(payload, 3), seq: uint64At(payload, 11) };
  return { kind: 'reappended', original, operation: payload.subarray(takenUpHeaderBytes) };
}

// Every entry of the store passes here several times, and a DataView would cost more than all the rest.
function uint64At(bytes: Uint8Array, at: number): number {
  let number = 0;
  for (let index = 7; index >= 0; index--) number = number * 256 + bytes[at + index]!;
  return number;
}

function setUint64(zeros: Uint8Array, at: number, number: number): void {
  for (let rest = number; rest > 0; rest = Math.floor(rest / 256)) zeros[at++] = rest % 256;
}
