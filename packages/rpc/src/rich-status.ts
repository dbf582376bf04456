/**
 * The error in the standard messages that gRPC libraries of other languages read: `google.rpc.Status` with an
 * `ErrorInfo`, and a `RetryInfo` if a retry can help (github.com/googleapis/googleapis, google/rpc; AIP-193).
 */
import { BinaryWriter } from '@bufbuild/protobuf/wire';
import type { ErrorDetail } from '@engram/peers';

/** The key of trailing metadata in which these libraries look for the status. */
export const richStatusKey = 'grpc-status-details-bin';
/** The domain of the reasons in `ErrorInfo`. */
export const errorDomain = 'engram';

/** How long a client should wait before a retry if the error states no time. */
const retryDefaultMs = 1_000;

/** Encodes the status. The libraries refuse it if `grpcCode` or `message` differ from those of the call. */
export function encodeRichStatus(detail: ErrorDetail, grpcCode: number): Buffer {
  const { code, message, retryable, retryAfterMs = retryDefaultMs } = detail;
  const status = new BinaryWriter().uint32(tag(1, 0)).int32(grpcCode);
  text(status, 2, message);
  // By convention, reasons are in capitals.
  const info = new BinaryWriter();
  text(info, 1, code.toUpperCase());
  text(info, 2, errorDomain);
  for (const [key, value] of facts(detail)) text(text(info.uint32(tag(3, 2)).fork(), 1, key), 2, value).join();
  any(status, 'ErrorInfo', info);
  if (retryable) {
    const delay = new BinaryWriter()
      .uint32(tag(1, 2))
      .fork()
      .uint32(tag(1, 0))
      .int64(Math.floor(retryAfterMs / 1_000))
      .uint32(tag(2, 0))
      .int32((retryAfterMs % 1_000) * 1_000_000)
      .join();
    any(status, 'RetryInfo', delay);
  }
  return Buffer.from(status.finish());
}

function facts({ hint, node, space, epoch, requestId, indeterminate }: ErrorDetail): [string, string][] {
  const all = {
    hint,
    node,
    space,
    epoch: epoch?.toString(),
    request_id: requestId,
    indeterminate: indeterminate ? 'true' : undefined,
  };
  return Object.entries(all).filter((fact): fact is [string, string] => fact[1] !== undefined && fact[1] !== '');
}

/** Adds a message and its type name as field 3 of the status. */
function any(status: BinaryWriter, name: string, message: BinaryWriter): void {
  text(status.uint32(tag(3, 2)).fork(), 1, `type.googleapis.com/google.rpc.${name}`)
    .uint32(tag(2, 2))
    .bytes(message.finish())
    .join();
}

function text(writer: BinaryWriter, field: number, value: string): BinaryWriter {
  return writer.uint32(tag(field, 2)).string(value);
}

/** Wire type 0 is a number, 2 is a length followed by that many bytes. */
function tag(field: number, wireType: 0 | 2): number {
  return (field << 3) | wireType;
}
