/** What a failed attempt means: whether to repeat it, and whether it may have changed something. */
import { EngramError } from './engram-error.js';

/** The codes of Node.js for a handshake that fails each time. Browsers do not tell. */
const ofHandshake = /CERT|^UNABLE_TO_|^ERR_SSL_.*(VERSION|PROTOCOL|HANDSHAKE_FAILURE|PACKET_LENGTH)/;

/** Whether another attempt can succeed. */
export function isTransient({ retryable, code }: EngramError): boolean {
  return retryable || code === 'deadline_exceeded';
}

export function isAbsent(error: unknown): error is EngramError {
  return error instanceof EngramError && (error.code === 'memory_not_found' || error.code === 'space_not_found');
}

export const isOverload = ({ code }: EngramError): boolean => code === 'overloaded';

/** Another address may have a better certificate, but this one will not. */
export const isOfTls = ({ details }: EngramError): boolean => 'tls' in details;

export function noAnswer(url: string, cause: unknown): EngramError {
  // `fetch` hides what happened in the cause of its error.
  const { message, cause: below } = cause as Error;
  const { code = '', reason, message: detail } = withReason(below ?? {});
  if (ofHandshake.test(code))
    return new EngramError('unavailable', `TLS with ${url} fails: ${reason ?? detail} (${code})`, {
      hint: code.startsWith('ERR_SSL')
        ? 'A node speaks TLS 1.3 if it has server.tls, and otherwise needs http://.'
        : 'The certificate must be valid and name this host. NODE_EXTRA_CA_CERTS adds its authority.',
      details: { tls: code },
      cause,
    });
  return new EngramError('unavailable', `no node responds at ${url}: ${detail || code || message}`, {
    hint: 'Start one with `engram start`, or correct the URL of the client.',
    retryable: true,
    cause,
  });
}

interface NetworkError {
  readonly code?: string;
  readonly reason?: string;
  readonly message?: string;
}

/** `node:https` reports a handshake that fails during a write as EPROTO, with the reason only in the message. */
function withReason(error: NetworkError): NetworkError {
  const reason = error.code === 'EPROTO' && /SSL routines:.*?:(.*?):/.exec(error.message!)?.[1];
  return reason ? { code: `ERR_SSL_${reason.toUpperCase().replaceAll(' ', '_')}`, reason } : error;
}

/** Whether a write that failed may have happened: its node says so, or it got no response. */
export function mayHaveArrived({ code, cause, details, retryable }: EngramError): boolean {
  if (details['indeterminate'] === true) return true;
  if (code !== 'unavailable' || cause === undefined || !retryable) return false;
  return !/^(ECONNREFUSED|ENOTFOUND)$/.test((cause as { cause?: { code?: string } }).cause?.code ?? '');
}

/** The error of a write of which some attempt may have succeeded. A conflict holds for that attempt too. */
export function indeterminate(error: EngramError, id?: string): EngramError {
  if (error.code === 'id_conflict') return error;
  return new EngramError(error.code, error.message, {
    ...error,
    cause: error.cause,
    ...(id && { hint: `The memory may be stored: repeat the call with the id ${id}. ${error.hint}` }),
    details: { ...error.details, indeterminate: true, ...(id && { id }) },
  });
}

export function tooLate(timeoutMs: number, last: EngramError | undefined, wasSent: boolean): EngramError {
  const what = wasSent ? 'no node responded' : 'the call was not sent: behind earlier ones, it could not finish';
  return new EngramError(
    'deadline_exceeded',
    `${what} within ${timeoutMs} ms${last === undefined ? '' : `. The last attempt: ${last.message}`}`,
    {
      hint: last?.hint ?? 'Increase `timeoutMs`.',
      retryable: true,
      details: { ...last?.details },
      cause: last,
    },
  );
}
