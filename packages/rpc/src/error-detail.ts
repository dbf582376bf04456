import { EngramError, errorCodes, shorten, type ErrorCode } from '@engram/kernel';
import { isBytes } from '@engram/kernel/internal/realms';
import { Metadata, status, type StatusObject } from '@grpc/grpc-js';
import { codeOfStatus, errorStatus } from './error-status.js';
import { ErrorDetail } from './gen/engram/v1/error.js';
import { encodeRichStatus, richStatusKey } from './rich-status.js';

/** Trailing metadata under which a failed call carries its encoded {@link ErrorDetail}. */
export const errorDetailKey = 'engram-error-bin';

/** grpc-js ends its errors with a note about name resolution, which is mostly empty. */
const emptyNote = /\s*Resolution note:\s*$/;
/** For errors that go away by themselves and do not say when. */
const retryAfterMsDefault = 1_000;

/**
 * Texts are cut to this number of UTF-16 units. The message is sent three times, and a trailer above the limit of a
 * peer, 8 KiB for most, would hide the error itself.
 */
const messageLengthMax = 1_024;
const hintLengthMax = 512;
const nameLengthMax = 256;

/** What the server knows about a failed call in addition to its error. */
export interface FailureContext {
  /** Id of the request in the logs. */
  readonly requestId?: string;
  /** Id of this node. */
  readonly node?: string;
}

/**
 * Converts an error for the wire. Anything but an {@link EngramError} becomes `internal` without its message, which may
 * hold paths or data. The request id leads to the message in the logs.
 *
 * These fields of `error.details` are included if they have the right type: `retryAfterMs`, `node`, `space`, `epoch`,
 * `indeterminate`, `forgotten`.
 */
export function errorToDetail(error: unknown, context: FailureContext = {}): ErrorDetail {
  const known = error instanceof EngramError ? error : internalError();
  const { retryAfterMs, node = context.node, space, epoch, indeterminate, forgotten } = known.details;
  return {
    code: known.code,
    message: shorten(known.message, messageLengthMax),
    hint: shorten(known.hint, hintLengthMax),
    retryable: known.retryable,
    retryAfterMs: isUint32(retryAfterMs) ? retryAfterMs : known.retryable ? retryAfterMsDefault : undefined,
    node: typeof node === 'string' ? shorten(node, nameLengthMax) : undefined,
    space: typeof space === 'string' ? shorten(space, nameLengthMax) : undefined,
    epoch: typeof epoch === 'bigint' || isUint32(epoch) ? BigInt(epoch) : undefined,
    requestId: shorten(context.requestId ?? '', nameLengthMax),
    indeterminate: indeterminate === true,
    ...(forgotten === true && { forgotten }),
  };
}

/** The {@link EngramError} that a detail describes. An unknown code is replaced by `fallback`. */
export function detailToError(detail: ErrorDetail, fallback: ErrorCode = 'internal', cause?: unknown): EngramError {
  const code = isErrorCode(detail.code) ? detail.code : fallback;
  return new EngramError(code, detail.message, {
    hint: detail.hint,
    cause,
    details: defined({
      serverCode: code === detail.code ? undefined : detail.code,
      retryAfterMs: detail.retryAfterMs,
      node: detail.node,
      space: detail.space,
      // As a number, because JSON has no bigint. Epochs are far below 2^53.
      epoch: detail.epoch === undefined ? undefined : Number(detail.epoch),
      requestId: detail.requestId === '' ? undefined : detail.requestId,
      indeterminate: detail.indeterminate ? true : undefined,
      forgotten: detail.forgotten,
    }),
  });
}

/**
 * The status of a failed call: gRPC code, message, and the whole error in trailing metadata, for Engram clients and for
 * other gRPC clients.
 */
export function errorToStatus(error: unknown, context: FailureContext = {}): StatusObject {
  const detail = errorToDetail(error, context);
  const metadata = new Metadata();
  metadata.set(errorDetailKey, Buffer.from(ErrorDetail.encode(detail).finish()));
  const code = errorStatus[detail.code as ErrorCode].grpc;
  metadata.set(richStatusKey, encodeRichStatus(detail, code));
  return { code, details: detail.message, metadata };
}

/** The {@link EngramError} behind the failure of a call, with or without a detail. The failure becomes its `cause`. */
export function statusToError(failure: unknown): EngramError {
  if (failure instanceof EngramError) return failure;
  if (!isStatus(failure)) {
    return new EngramError('internal', `The call failed: ${String(failure)}`, { cause: failure });
  }
  const fallback = codeOfStatus(failure.code, failure.details);
  const detail = readDetail(failure.metadata);
  if (detail !== undefined) return detailToError(detail, fallback, failure);
  return new EngramError(fallback, `${status[failure.code]}: ${failure.details.replace(emptyNote, '')}`, {
    hint: hintWithoutDetail(fallback, failure.details),
    cause: failure,
  });
}

/** The same for a write. If the status is not that of a node, the write may have happened, unless it found no connection. */
export function writeStatusToError(failure: unknown): EngramError {
  const error = statusToError(failure);
  if (!isStatus(failure) || readDetail(failure.metadata) !== undefined) return error;
  const { code, message, hint } = error;
  const isUnanswered = code === 'deadline_exceeded' || code === 'unavailable' || code === 'internal';
  if (!isUnanswered || /^(No connection established|Name resolution failed)/.test(failure.details)) return error;
  return new EngramError(code, message, { hint, cause: failure, details: { indeterminate: true } });
}

function internalError(): EngramError {
  return new EngramError('internal', 'The server failed while processing this request.', {
    hint: 'Search the server log for the request id.',
  });
}

function readDetail(metadata: Metadata | undefined): ErrorDetail | undefined {
  const encoded = metadata?.get(errorDetailKey)[0];
  if (!isBytes(encoded)) return undefined;
  try {
    return ErrorDetail.decode(encoded);
  } catch {
    // A detail that cannot be read must not hide the status it came with.
    return undefined;
  }
}

function hintWithoutDetail(code: ErrorCode, reason: string): string {
  if (/wrong version number/.test(reason))
    return 'The server does not speak TLS: leave out the credentials, or set server.tls on the node.';
  if (/protocol version|unsupported protocol/.test(reason))
    return 'Nodes require TLS 1.3. Check the options of Node.js, and the versions that a proxy in between allows.';
  if (/certificate/.test(reason))
    return 'Give the client the certificate of the authority: credentials.createSsl(readFileSync("ca.crt")).';
  switch (code) {
    case 'payload_too_large':
      return 'Send smaller batches or ask for fewer memories, or raise the message size limit on both ends.';
    case 'unavailable':
      return 'Check the address and whether the node runs, then try again.';
    case 'deadline_exceeded':
      return 'Try again with a longer deadline. A write may have happened: retry it with the same idempotency key.';
    default:
      return '';
  }
}

function isErrorCode(code: string): code is ErrorCode {
  return Object.hasOwn(errorCodes, code);
}

function isUint32(value: unknown): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= 0xffff_ffff;
}

function isStatus(failure: unknown): failure is Pick<StatusObject, 'code' | 'details'> & { metadata?: Metadata } {
  return (
    typeof failure === 'object' &&
    failure !== null &&
    'code' in failure &&
    typeof failure.code === 'number' &&
    'details' in failure &&
    typeof failure.details === 'string'
  );
}

function defined(details: Record<string, unknown>): Record<string, unknown> {
  return Object.fromEntries(Object.entries(details).filter(([, value]) => value !== undefined));
}
