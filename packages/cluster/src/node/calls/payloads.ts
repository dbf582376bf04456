/** Which payloads `append` takes, and the copies that keep a node's bytes apart from those of its program. */
import { describeValue, EngramError, OptionsError } from '@engram/kernel';
import type { SwimMember } from '@engram/swim';
import { takesAnyPayload, type MemberMetadata } from '../membership/member-metadata.js';

/** The largest entry that fits into a message between nodes. */
const payloadBytesMax = 4 * 1024 * 1024 - 1024;

/** The bytes behind any view, in memory of their own. A `Buffer` stays one. */
export function copyOf(view: ArrayBufferView): Uint8Array {
  if (Buffer.isBuffer(view)) return Buffer.from(view);
  return new Uint8Array(view.buffer, view.byteOffset, view.byteLength).slice();
}

/** Returns a copy, so that the caller may use its buffer again. @throws EngramError `invalid_options`, `payload_too_large` */
export function payloadOf(given: unknown): Uint8Array {
  if (!ArrayBuffer.isView(given)) throw new OptionsError('payload', `must be bytes, not ${describeValue(given)}`);
  if (given.byteLength > payloadBytesMax)
    throw new EngramError(
      'payload_too_large',
      `A payload has at most ${payloadBytesMax} bytes, not ${given.byteLength}.`,
      {
        hint: 'Split it into several entries.',
      },
    );
  return copyOf(given);
}

/** Whether the log escapes the payload, because it begins like an entry of the protocol. */
export const isEscaped = (payload: Uint8Array): boolean => payload[0] === 0xc1;

/**
 * Earlier releases read an escaped payload. As primaries they cannot write one, nor take one back that diverged in a failover.
 *
 * @throws EngramError `precondition_failed` while one of them runs
 */
export function checkAllTakeEscaped(running: readonly SwimMember<MemberMetadata>[]): void {
  const old = running.find(({ metadata }) => metadata !== undefined && !takesAnyPayload(metadata.version));
  if (old)
    throw new EngramError(
      'precondition_failed',
      `Node ${old.name} runs release 0.3.0 or earlier, which cannot write a payload that begins with the byte 0xc1.`,
      { hint: 'Append it again once every node is upgraded.', details: { node: old.name } },
    );
}
