import type { Clock, EngramError } from '@engram/kernel';
import { sleep } from '@engram/kernel/node';
import type { ClusterEvent } from '../../core/cluster-messages.js';
import type { StateStore } from './state-store.js';

/** Delay before something is written again after the disk was full. */
const diskRetryMs = 500;

interface Voter {
  readonly clock: Clock;
  isWorking(): boolean;
  dispatch(event: ClusterEvent): void;
}

/**
 * Retries a vote that a full disk or a lack of file descriptors refused, until that ends. A voter that gave up would be missed only at the
 * next failover, perhaps weeks later. The vote is lost only if it is unknown what the disk has stored.
 */
export async function persistVote(state: Pick<StateStore, 'putVote'>, bytes: Uint8Array, voter: Voter): Promise<void> {
  while (voter.isWorking()) {
    try {
      await state.putVote(bytes);
      return voter.dispatch({ kind: 'vote-persisted' });
    } catch (error) {
      const { code, message } = error as EngramError;
      if (code !== 'disk_full' && code !== 'overloaded')
        return voter.dispatch({ kind: 'vote-persist-failed', reason: message });
      await sleep(voter.clock, diskRetryMs);
    }
  }
}
