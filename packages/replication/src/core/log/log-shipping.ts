import type { Core, Instant, Random, Wake } from '@engram/kernel';
import { earliest } from '@engram/kernel/internal/timing';
import type { AppliedEntry, ReplicationEffect, ReplicationEvent } from '../shipping/messages.js';
import type { PartitionReplica } from '../shipping/partition-replica.js';
import type { ReplicationCore } from '../shipping/replication.js';
import { AppendReceiver } from './append-receiver.js';
import { AppendSender, type AppendOutcome, type NewAppend } from './append-sender.js';
import { CommitNotices } from './commit-notices.js';
import { envelopeOf } from './entry-forms.js';
import {
  decodeForwardMessage,
  encodeForwardMessage,
  isForwardMessage,
  localRoute,
  type ForwardMessage,
} from './forward-messages.js';
import type { Headroom } from './headroom.js';
import type { ReplicaSet } from './replica-set.js';
import { isRescued, reviewRescued } from './rescue.js';

export type ShippingEvent =
  | ReplicationEvent
  | { readonly kind: 'submit'; readonly appends: readonly NewAppend[] }
  /** The caller of an append has stopped waiting. */
  | { readonly kind: 'abandon'; readonly serial: number }
  | { readonly kind: 'format-3-in-use' }
  /** Tell the followers now what is committed. */
  | { readonly kind: 'announce' }
  /** Take no more appends as the primary. */
  | { readonly kind: 'drain' }
  /** No event follows. */
  | { readonly kind: 'closing' };

export type ShippingEffect =
  ReplicationEffect | { readonly kind: 'append-concluded'; readonly serial: number; readonly outcome: AppendOutcome };

export interface ShippingSettings {
  readonly replicas: ReplicaSet;
  readonly autoPromote: boolean;
  readonly random: Random;
}

/** A follower that is a few busy syncs behind must not make every append wait for two syncs in a row. */
const lagEntriesMax = 1_024;

/**
 * The shipping core as a log without a coordinator runs it: its primary ships early, renews its epoch itself, announces commits,
 * and takes the appends of all replicas.
 */
export class LogShipping implements Core<ShippingEvent, ShippingEffect> {
  readonly #core: ReplicationCore;
  readonly #replica: PartitionReplica;
  readonly #replicas: ReplicaSet;
  readonly #notices: CommitNotices;
  readonly #sender: AppendSender;
  readonly #receiver: AppendReceiver;
  /** The messages between the sender and the receiver of this replica. */
  readonly #local: ForwardMessage[] = [];
  #effects: ShippingEffect[] = [];

  constructor(
    core: ReplicationCore,
    replica: PartitionReplica,
    { replicas, autoPromote, random }: ShippingSettings,
    headroom: Headroom,
  ) {
    this.#core = core;
    this.#replica = replica;
    this.#replicas = replicas;
    this.#notices = new CommitNotices(replica, (node, bytes, hasMore) =>
      this.#effects.push({ kind: 'send-stream', stream: core.streamTo(node)!, bytes, hasMore }),
    );
    const send = (route: number, message: ForwardMessage): void => this.#send(route, message);
    this.#sender = new AppendSender(replica, replicas, random.below(2 ** 48), {
      send,
      conclude: (serial, outcome) => this.#effects.push({ kind: 'append-concluded', serial, outcome }),
    });
    this.#sender.expectsFailovers = autoPromote;
    this.#receiver = new AppendReceiver(replica, replicas, headroom, random.below(2 ** 31), send);
    core.earlyShipping.policy = { allows: (epoch) => replicas.canRenew(epoch), announcesSyncs: false, lagEntriesMax };
    replica.isRescued = isRescued;
  }

  /** Whether every append that this replica has taken as the primary has its result. */
  get isDrained(): boolean {
    return this.#receiver.isIdle;
  }

  handle(event: ShippingEvent | Wake, now: Instant): readonly ShippingEffect[] {
    this.#effects = [];
    this.#take(event, now);
    do {
      for (const message of this.#local.splice(0)) this.#deliver(localRoute, message, now);
      this.#receiver.advance();
      if (this.#local.length === 0) this.#sender.advance(now);
    } while (this.#local.length > 0);
    this.#notices.advance(now);
    return this.#effects;
  }

  nextWake(): Instant | undefined {
    return earliest(this.#core.nextWake(), this.#notices.dueAt, this.#sender.nextWake());
  }

  #take(event: ShippingEvent | Wake, now: Instant): void {
    switch (event.kind) {
      case 'submit':
        for (const append of event.appends) this.#sender.add(append);
        return;
      case 'abandon':
        return this.#sender.abandon(event.serial);
      case 'format-3-in-use':
        this.#sender.hasFormat3 = true;
        return;
      case 'announce':
        return this.#notices.send();
      case 'drain':
        this.#receiver.isDraining = true;
        return;
      case 'closing':
        this.#core.earlyShipping.liftFences();
        return this.#notices.send();
      case 'stream-received': {
        // The shipping core closes the stream at a malformed message.
        const message = isForwardMessage(event.bytes) ? decodeForwardMessage(event.bytes) : undefined;
        if (message === 'unknown') return;
        return message ? this.#deliver(event.stream, message, now) : this.#pass(event, now);
      }
      case 'stream-closed':
        this.#lost(event.stream);
        return this.#pass(event, now);
      case 'snapshot-merged': {
        const { durable } = this.#replica;
        this.#pass(event, now);
        if (this.#replica.durable === durable) return;
        this.#sender.skipped(this.#replica.durable);
        return this.#receiver.recent.skipped(this.#replica.durable);
      }
      default:
        return this.#pass(event, now);
    }
  }

  #pass(event: ReplicationEvent | Wake, now: Instant): void {
    const next: ReplicationEvent[] = [];
    for (const effect of this.#core.handle(event, now)) {
      switch (effect.kind) {
        case 'acknowledged':
        case 'indeterminate':
        case 'refused':
          this.#receiver.concluded(effect);
          continue;
        case 'review-entries':
          next.push({ kind: 'entries-reviewed', id: effect.id, entries: effect.operations.map(reviewRescued) });
          continue;
        case 'apply':
          for (const entry of effect.entries) this.#noteStored(entry);
          break;
        case 'close-stream':
          this.#lost(effect.stream);
          break;
        case 'cannot-be-primary':
          if (this.#replicas.isRenewal(effect.epoch, effect.promised))
            next.push({ kind: 'assignments-changed', entries: [this.#replicas.assignment(effect.promised)] });
          break;
        default:
      }
      this.#effects.push(effect);
    }
    for (const each of next) this.#pass(each, now);
  }

  #noteStored(entry: AppliedEntry): void {
    const envelope = entry.operation && envelopeOf(entry.operation);
    if (!envelope) return;
    this.#sender.stored(envelope, entry);
    this.#receiver.recent.add(envelope, entry);
  }

  #send(route: number, message: ForwardMessage): void {
    if (route === localRoute) {
      this.#local.push(message);
      return;
    }
    if (message.kind === 'acknowledged') this.#notices.sendAhead((node) => this.#core.streamTo(node) === route);
    this.#effects.push({ kind: 'send-stream', stream: route, bytes: encodeForwardMessage(message) });
  }

  #deliver(route: number, message: ForwardMessage, now: Instant): void {
    if (message.kind !== 'open' && message.kind !== 'appends') return this.#sender.received(route, message);
    const appends = this.#receiver.received(route, message, now);
    if (appends.length > 0) this.#pass({ kind: 'appends', appends }, now);
  }

  #lost(stream: number): void {
    this.#sender.lost(stream);
    this.#receiver.lost(stream);
  }
}
