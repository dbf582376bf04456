import { EngramError } from '@engram/kernel';

/** Refuses a body that would have no effect, because a client might expect one. */
export function refuseBody(body: unknown, what: string, hint: string): void {
  const isEmpty =
    body === undefined ||
    (typeof body === 'object' && body !== null && !Array.isArray(body) && Object.keys(body).length === 0);
  if (!isEmpty)
    throw new EngramError('invalid_argument', `${what} takes no body, so what it asks for would not happen`, { hint });
}
