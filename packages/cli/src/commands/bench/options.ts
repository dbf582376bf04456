import type { RemoteOptions } from '@engram/terminal/remote-options';

export interface BenchOptions extends RemoteOptions {
  readonly workload?: 'recalls' | 'keys';
  /** Infinite for as many requests as the nodes answer. */
  readonly rate: number;
  readonly duration: number;
  readonly recalls: number;
  readonly keys: number;
  readonly connections: number;
  readonly space: string;
  readonly everyNode?: boolean;
  readonly keep?: boolean;
}

/** Further requests are not sent but counted, so that a node that hangs does not fill the memory of this program. */
export const underWayMax = 10_000;
/** A request that leaves later than this after it was due says that this program is too slow, not the node. */
export const lateMs = 20;
