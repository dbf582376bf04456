// The page bundles this file.
import type { EngramClientOptions } from '@engram/client';

/** The client reads this key of its options. */
const ownHeaders = Symbol.for('engram.client.headers');

type Options = EngramClientOptions & { readonly [ownHeaders]?: Readonly<Record<string, string>> };

/** The options of a client that also sends this header with each call, over the transport that it would take anyway. */
export function withHeader(options: Options, name: string, value: string): Options {
  return { ...options, [ownHeaders]: { ...options[ownHeaders], [name]: value } };
}
