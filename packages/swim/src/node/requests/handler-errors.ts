/** Carries the code, the hint and the details of an `EngramError` from a handler to its caller, as JSON. */
import { EngramError, errorCodes, type ErrorCode } from '@engram/kernel';
import { jsonSafe } from '@engram/kernel/internal/node';
import { isMap, isPlainObject, isSet } from '@engram/kernel/internal/realms';

/** What an `EngramError` has besides its message. */
export interface ErrorParts {
  readonly code: ErrorCode;
  readonly hint: string;
  readonly details: Readonly<Record<string, unknown>>;
}

const bytesMax = 16_384;

/** Returns undefined for any other error. Details that are too large or cannot be read are replaced by `detailsOmitted`. */
export function encodeErrorParts(error: unknown): Uint8Array | undefined {
  if (!(error instanceof EngramError)) return undefined;
  // A handler that passes on the failure of its own request passes on the error behind `internal`.
  if (error.code === 'internal' && 'mayHaveRun' in error.details && error.cause instanceof EngramError)
    return encodeErrorParts(error.cause);
  const { code } = error;
  return (
    encode(() => ({ code, hint: error.hint, details: error.details })) ??
    encode(() => ({ code, details: { detailsOmitted: true } }))
  );
}

/** Decodes untrusted bytes. Returns undefined for a code that this release does not know. */
export function decodeErrorParts(bytes: Uint8Array): ErrorParts | undefined {
  let parts: unknown;
  try {
    parts = JSON.parse(new TextDecoder().decode(bytes));
  } catch {
    return undefined;
  }
  if (!isPlainObject(parts)) return undefined;
  const { code, hint, details } = parts;
  if (!isErrorCode(code)) return undefined;
  return {
    code,
    hint: typeof hint === 'string' ? hint : errorCodes[code].hint,
    details: isPlainObject(details) ? details : {},
  };
}

function encode(partsOf: () => Partial<ErrorParts>): Uint8Array | undefined {
  try {
    const bytes = new TextEncoder().encode(JSON.stringify(partsOf(), uncut));
    return bytes.length <= bytesMax ? bytes : undefined;
  } catch {
    return undefined;
  }
}

/** `jsonSafe` alone would shorten long lists and deep records, and the caller would take the rest for the whole. */
function uncut(this: Record<string, unknown>, key: string): unknown {
  const value = this[key];
  if (isSet(value)) return [...value];
  if (isMap(value)) return Object.fromEntries(value);
  return Array.isArray(value) || isPlainObject(value) ? value : jsonSafe(value);
}

function isErrorCode(code: unknown): code is ErrorCode {
  return typeof code === 'string' && Object.hasOwn(errorCodes, code);
}
