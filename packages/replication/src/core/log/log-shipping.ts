import type { Core, Instant, Wake } from '@engram/kernel';
import type { ReplicationEffect, ReplicationEvent } from '../shipping/messages.js';
import type { PartitionReplica } from '../shipping/partition-replica.js';
import type { ReplicationCore } from '../shipping/replication.js';
import { CommitNotices } from './commit-notices.js';
import type { ReplicaSet } from './replica-set.js';

export type ShippingEvent =
  | ReplicationEvent
  /** Tell the followers now what is committed. */
  | { readonly kind: 'announce' }
  /** No event follows. */
  | { readonly kind: 'closing' };

/** The shipping core as a log without a coordinator runs it: its primary ships early, renews its epoch itself, and announces commits. */
export class LogShipping implements Core<ShippingEvent, ReplicationEffect> {
  readonly #core: ReplicationCore;
  readonly #replicas: ReplicaSet;
  readonly #notices: CommitNotices;
  #effects: ReplicationEffect[] = [];

  constructor(core: ReplicationCore, replica: PartitionReplica, replicas: ReplicaSet) {
    this.#core = core;
    this.#replicas = replicas;
    this.#notices = new CommitNotices(replica, (node, bytes) =>
      this.#effects.push({ kind: 'send-stream', stream: core.streamTo(node)!, bytes }),
    );
    core.earlyShipping.policy = { allows: (epoch) => replicas.canRenew(epoch), announcesSyncs: false };
  }

  handle(event: ShippingEvent | Wake, now: Instant): readonly ReplicationEffect[] {
    this.#effects = [];
    if (event.kind === 'closing') this.#core.earlyShipping.liftFences();
    if (event.kind === 'closing' || event.kind === 'announce') this.#notices.send();
    else this.#pass(event, now);
    this.#notices.advance(now);
    return this.#effects;
  }

  nextWake(): Instant | undefined {
    const [core, notice] = [this.#core.nextWake(), this.#notices.dueAt];
    return core === undefined || (notice !== undefined && notice < core) ? notice : core;
  }

  #pass(event: ReplicationEvent | Wake, now: Instant): void {
    let renewed: number | undefined;
    for (const effect of this.#core.handle(event, now)) {
      this.#effects.push(effect);
      if (effect.kind === 'cannot-be-primary' && this.#replicas.isRenewal(effect.epoch, effect.promised))
        renewed = effect.promised;
    }
    if (renewed) this.#pass({ kind: 'assignments-changed', entries: [this.#replicas.assignment(renewed)] }, now);
  }
}
