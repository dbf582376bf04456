import type { Clock, EngramError, Log, NodeId, Random } from '@engram/kernel';
import type { Command } from '../../core/store/commands.js';
import type { OpenCalls } from '../calls/open-calls.js';
import type { LocalStarts } from '../calls/time-limit.js';
import type { CallWatch } from '../watch/call-watch.js';
import type { Response } from './store-codec.js';

/** How a process reaches the primaries of the store, as a node or as a client. */
export interface Primaries extends LocalStarts {
  readonly isClosing: boolean;
  /** The nodes of the cluster, as far as they are known. */
  readonly nodes: readonly NodeId[];
  /** Whether a node whose log has failed starts again by itself. */
  readonly restartsNodes?: boolean;
  /** Whether the cluster is known to have a format without sequences. */
  readonly lacksSequences?: boolean;
  /** Why no partition takes calls, if that is known without an attempt. */
  readonly outage?: EngramError | undefined;
  /** Must be called for a call that makes no attempt because of the `outage`. */
  reconnect?(): void;
  /** What a long outage has left of a timeout, or of the default one. Undefined without such an outage. */
  leftOf?(timeoutMs: number | undefined): number | undefined;
  /** @throws EngramError if no call can be sent now */
  primaryOf(partition: number): NodeId;
  /** Makes one attempt. @throws EngramError For a write, `details.indeterminate` says whether the primary may have acted. */
  send(primary: NodeId, partition: number, command: Command, timeoutMs: number): Promise<Response>;
  /** Resolves when another attempt may succeed, or after the limit. During an `outage` it may take longer. */
  changed(limitMs: number): Promise<void>;
}

/** What the calling side of the store takes from its process. */
export interface CallerPorts {
  readonly host: { readonly clock: Clock; readonly random: Random };
  readonly log: Log;
  readonly partitions: number;
  readonly primaries: Primaries;
  readonly calls: Pick<OpenCalls, 'settle' | 'add' | 'remove'>;
  readonly callWatch: Pick<CallWatch, 'run'>;
}
