import { EngramClient, type EngramClientOptions } from '@engram/client';
import { withHeader } from './client-headers.js';

type Details = NonNullable<Parameters<EngramClient['remember']>[1]>;

export type RememberOnce = (
  content: string,
  details?: Details & { readonly idempotencyKey?: string | undefined },
) => ReturnType<EngramClient['remember']>;

/** `remember` with an idempotency key. A client batches its calls, so one with a key gets a client of its own. */
export function rememberOnce(client: EngramClient, options: EngramClientOptions): RememberOnce {
  return (content, { idempotencyKey, ...details } = {}) => {
    if (idempotencyKey === undefined) return client.remember(content, details);
    const own = new EngramClient(withHeader(options, 'idempotency-key', idempotencyKey));
    return own.remember(content, details);
  };
}
