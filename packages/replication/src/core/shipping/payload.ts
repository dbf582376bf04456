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
  bytes.set([marker, version, kinds['reappended']]);
  const view = new DataView(bytes.buffer);
  view.setBigUint64(3, BigInt(original.epoch), true);
  view.setBigUint64(11, BigInt(original.seq), true);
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
  const view = new DataView(payload.buffer, payload.byteOffset, payload.length);
  const original = { epoch: Number(view.getBigUint64(3, true)), seq: Number(view.getBigUint64(11, true)) };
  return { kind: 'reappended', original, operation: payload.subarray(takenUpHeaderBytes) };
}
