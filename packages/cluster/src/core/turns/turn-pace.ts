import { plusMs, type Instant } from '@engram/kernel';

/** Maximum pause between two changes of this node. */
const pauseMsMax = 500;
const lingerMs = 0.5;
/** For how many changes a node shares the register after it has collided with another one. */
const sharedChanges = 8;

interface Circumstances {
  /** How many other nodes may want to change the map. */
  readonly rivals: number;
  /** Only a voter sees whether other nodes need time to renew their leases. */
  readonly isVoter: boolean;
  readonly isFailoverNear: boolean;
}

/** How long a node pauses between its changes of the queues, so that failovers and other nodes can change the same map. */
export class TurnPace {
  #pausesUntil: Instant | undefined;
  #hasLingered = false;
  #sharedChangesLeft = 0;

  /** The first moment from `at` on at which the node may propose. */
  earliest(at: Instant): Instant {
    return this.#pausesUntil !== undefined && this.#pausesUntil > at ? this.#pausesUntil : at;
  }

  /** Lets a release wait for a moment, so that it shares its change with the next call. Once for each change. */
  released(now: Instant): void {
    if (!this.#hasLingered) this.#pausesUntil = this.earliest(plusMs(now, lingerMs));
    this.#hasLingered = true;
  }

  collided(): void {
    this.#sharedChangesLeft = sharedChanges;
  }

  changed(tookMs: number, { rivals, isVoter, isFailoverNear }: Circumstances, now: Instant): void {
    const sharedMs = this.#sharedChangesLeft > 0 || !isVoter ? tookMs * rivals : 0;
    this.#pausesUntil = plusMs(now, isFailoverNear ? pauseMsMax : Math.min(pauseMsMax, sharedMs));
    this.#sharedChangesLeft = Math.max(0, this.#sharedChangesLeft - 1);
    this.#hasLingered = false;
  }
}
