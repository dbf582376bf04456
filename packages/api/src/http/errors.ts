import { STATUS_CODES, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { EngramError, type ErrorCode } from '@engram/kernel';
import { errorStatus } from '@engram/rpc';
import { errorToDetail } from '@engram/rpc/internal/node';
import { requestIdHeader } from '@engram/rpc/internal/headers';
import type { Static } from 'typebox';
import { LINGER_MS } from './linger.js';
import type { ErrorAnswer } from '@engram/contract/schemas/shared';

type ErrorFields = Static<typeof ErrorAnswer>['error'];

export function errorFields(error: unknown, requestId: string): ErrorFields {
  const { code, message, hint, retryable, retryAfterMs, node, space, epoch, indeterminate, forgotten } = errorToDetail(
    error,
    {
      requestId,
    },
  );
  return {
    code,
    message,
    hint,
    retryable,
    ...(retryAfterMs === undefined ? {} : { retry_after_ms: retryAfterMs }),
    ...(node === undefined ? {} : { node }),
    ...(space === undefined ? {} : { space }),
    ...(epoch === undefined ? {} : { epoch: Number(epoch) }),
    ...(indeterminate ? { indeterminate } : {}),
    ...(forgotten ? { forgotten } : {}),
    request_id: requestId,
  };
}

export interface ErrorResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: { readonly error: ErrorFields };
}

/** The HTTP answer for an error: the status, the common error format, and the headers. */
export function errorResponse(error: EngramError, requestId: string): ErrorResponse {
  const { retryAfterMs, allow } = error.details;
  const headers: Record<string, string> = { [requestIdHeader]: requestId };
  if (typeof retryAfterMs === 'number') headers['retry-after'] = String(Math.max(1, Math.ceil(retryAfterMs / 1_000)));
  else if (error.retryable) headers['retry-after'] = '1';
  if (error.code === 'unauthenticated') headers['www-authenticate'] = 'Bearer realm="engram"';
  if (Array.isArray(allow)) headers['allow'] = allow.join(', ');
  return { status: errorStatus[error.code].http, headers, body: { error: errorFields(error, requestId) } };
}

/**
 * Converts an error of the framework. Undefined for an unexpected error, which is a defect of the server.
 *
 * @param consumes The content types of the route, if it names any.
 */
export function toEngramError(error: unknown, consumes?: readonly string[]): EngramError | undefined {
  if (error instanceof EngramError) return error;
  if (typeof error !== 'object' || error === null) return undefined;
  const { code, statusCode, message } = error as { code?: unknown; statusCode?: unknown; message?: unknown };
  switch (code) {
    case 'FST_ERR_CTP_BODY_TOO_LARGE':
      return new EngramError('payload_too_large', 'the body is larger than this route accepts', {
        hint: 'Send less at once. Batches may be streamed as application/x-ndjson without a size limit.',
        cause: error,
      });
    case 'FST_ERR_CTP_INVALID_MEDIA_TYPE':
    case 'FST_ERR_CTP_INVALID_CONTENT_TYPE':
      return new EngramError('unsupported_media_type', 'this route does not support the content type of the body', {
        ...(consumes && { hint: `Send ${consumes.join(' or ')}.` }),
        cause: error,
      });
    case 'FST_ERR_CTP_INVALID_CONTENT_LENGTH':
      return new EngramError('invalid_argument', 'the body is not as long as the header Content-Length says', {
        hint: 'Correct the header, or leave it to the HTTP library.',
        cause: error,
      });
    case 'FST_ERR_BAD_URL':
      return new EngramError(
        'invalid_argument',
        'the path holds a percent sign that does not begin a valid UTF-8 escape',
        { hint: 'Percent-encode the path as UTF-8.', cause: error },
      );
    case 'ECONNRESET':
    case 'ERR_STREAM_PREMATURE_CLOSE':
      return new EngramError('invalid_argument', 'the connection ended before the body did', {
        hint: 'Send the complete request again.',
        cause: error,
      });
  }
  if (typeof statusCode === 'number' && statusCode >= 400 && statusCode < 500) {
    return new EngramError(
      'invalid_argument',
      typeof message === 'string' ? message : 'the request is not acceptable',
      { cause: error },
    );
  }
  return undefined;
}

interface Refusal {
  readonly status: number;
  readonly code: ErrorCode;
  readonly message: string;
  readonly hint: string;
}

/** The answers for requests that are not valid HTTP, by the error code of the parser. */
const protocolFaults: Readonly<Record<string, Refusal>> = {
  HPE_HEADER_OVERFLOW: {
    status: 431,
    code: 'payload_too_large',
    message: 'the request line and headers are larger than 16 KiB',
    hint: 'Send fewer or shorter headers; put long values into the body.',
  },
  ERR_HTTP_REQUEST_TIMEOUT: {
    status: 408,
    code: 'deadline_exceeded',
    message: 'the request did not arrive in time',
    hint: 'Send the request without long pauses; split a long stream into several.',
  },
  ERR_SSL_HTTP_REQUEST: {
    status: 400,
    code: 'invalid_argument',
    message: 'this port speaks HTTPS, and the request came without TLS',
    hint: 'Call it with https:// in front of the address.',
  },
  HPE_CHUNK_EXTENSIONS_OVERFLOW: {
    status: 413,
    code: 'payload_too_large',
    message: 'the chunk extensions are too large',
    hint: 'Send chunks without extensions.',
  },
};
const notHttp = {
  status: 400,
  code: 'invalid_argument',
  message: 'the bytes received are not a valid HTTP/1.1 request',
  hint: 'Check that the client speaks HTTP/1.1 without TLS to this port.',
} as const;
const readTooLate: Refusal = {
  status: 503,
  code: 'unavailable',
  message: 'the time for this request ran out before the node had read it',
  hint: 'Retry, on another node if there is one.',
};

/** Answers an invalid request directly on the socket, then closes the connection, because its framing is lost. */
export function answerClientError(error: Error & { code?: string }, socket: Socket, requestId: string): void {
  const refusal = protocolFaults[error.code ?? ''] ?? notHttp;
  if (error.code === 'ECONNRESET') socket.destroy();
  else if (error.code !== 'ERR_HTTP_REQUEST_TIMEOUT') refuse(socket, refusal, requestId);
  else {
    let wasWaiting = false;
    // The parser would go on, and a request that was refused as late would still be executed once it is complete.
    socket.removeAllListeners('data').on('data', () => (wasWaiting = true));
    // After a pause of the process, timers run before sockets are read. If bytes were waiting, the node was late, not the client.
    setImmediate(() => refuse(socket, wasWaiting ? readTooLate : refusal, requestId));
  }
}

/** Connections whose refusal waits for the response to an earlier request. The parser reports its error for each further read. */
const refusedLater = new WeakSet<Socket>();

function refuse(socket: Socket, refusal: Refusal, requestId: string): void {
  if (refusedLater.has(socket)) return;
  const { status, code, message, hint } = refusal;
  // Node.js keeps the current response there.
  const { _httpMessage: response } = socket as Socket & { _httpMessage?: Partial<ServerResponse> | null };
  // That request was in order and may have been performed, so its client must not take the refusal for its response.
  if (socket.writable && response?.req?.complete === true) {
    refusedLater.add(socket);
    response.once!('close', () => {
      refusedLater.delete(socket);
      refuse(socket, refusal, requestId);
    });
    return;
  }
  // Bytes inside a response that has begun would be read as a part of it.
  const isResponding = response?.headersSent === true && !response.writableEnded;
  if (!socket.writable || isResponding) {
    socket.destroy();
    return;
  }
  // A client that never closes its side would otherwise keep the received data in memory.
  const cut = setTimeout(() => socket.destroy(), LINGER_MS).unref();
  socket.once('close', () => clearTimeout(cut));
  const body = JSON.stringify({ error: errorFields(new EngramError(code, message, { hint }), requestId) });
  socket.end(
    [
      `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? ''}`,
      'content-type: application/json; charset=utf-8',
      `content-length: ${Buffer.byteLength(body)}`,
      `${requestIdHeader}: ${requestId}`,
      'connection: close',
      '',
      body,
    ].join('\r\n'),
  );
}
