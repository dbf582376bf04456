/** What a process and the thread of its node tell each other. Calls of the store use the local socket, as in every other process. */
import type { DiscoverySource, SelfRegistration } from '@engram/discovery';
import type { Log } from '@engram/kernel';
import type { LockedFile } from '@engram/kernel/internal/node';
import type { NodeEnd, NodeOrder } from '../devices.js';
import type { SentError } from '../protocol/messages.js';

export interface ThreadOrder {
  readonly id: string;
  readonly walPath: string;
  readonly lock: LockedFile;
  /** The thread does not see the flags that limit its heap. */
  readonly fittingBytes: number;
  /** Whether an application uses libuv's pool too. Otherwise the logs need no thread of their own, which costs more for each sync. */
  readonly sharesPool: boolean;
  readonly settings: NodeOrder['settings'];
  /** The source itself stays in the application's thread. */
  readonly source: Pick<DiscoverySource, 'name' | 'refreshMs' | 'timeoutMs'> | undefined;
}

export type SourceCall =
  { readonly method: 'lookUp' | 'deregister' } | { readonly method: 'register'; readonly self: SelfRegistration };

export type FromThread =
  | { readonly kind: 'started' }
  /** The node has nothing open any more. */
  | { readonly kind: 'ended'; readonly end: NodeEnd }
  | { readonly kind: 'start-failed'; readonly error: SentError }
  | { readonly kind: 'log'; readonly level: keyof Log; readonly details: object; readonly message: string }
  | { readonly kind: 'source'; readonly id: number; readonly call: SourceCall };

export type ToThread =
  | { readonly kind: 'stop' }
  | { readonly kind: 'source'; readonly id: number; readonly result?: unknown; readonly error?: SentError };
