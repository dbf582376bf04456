import type { Hlc, Log, NodeId } from '@engram/kernel';
import type { Host } from '../host.js';
import type { ReplicatingNode } from '../replicating-node.js';
import type { CheckpointedState } from '../storage/checkpointed-state.js';
import type { RequestStreams } from '../transport/request-streams.js';
import type { StoreState } from './store-state.js';

/** What the store takes from its node. */
export interface StorePorts {
  readonly id: NodeId;
  readonly host: Host;
  readonly node: ReplicatingNode;
  readonly log: Log;
  readonly streams: RequestStreams;
  readonly state: StoreState;
  /** Keeps `state` on disk. */
  readonly checkpoints: Pick<CheckpointedState, 'merge' | 'storage' | 'hasUnsavedParts'>;
  readonly partitions: number;
  readonly bytesMax: number;
  /** Of the log, if that takes less than by default. */
  readonly entryBytesMax?: number | undefined;
  nextHlc(): Hlc;
}
