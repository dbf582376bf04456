/**
 * Translates the deprecated kinds and fields of events, effects, assignments and wire messages. Today's modules import
 * this file, so it imports only types. The deprecated exports are in `../deprecated.ts`.
 */
import type { Instant, NodeId, Wake } from '@engram/kernel';
import type { CurrentEvent, ReplicationEffect, ReplicationEvent } from './messages.js';
import type { PartitionAssignment, ReplicaHolder } from './partition-assignment.js';
import type { EntryGroup, WireMessage } from './wire.js';

/** @deprecated Use `ReplicaHolder`, with `storageId` in place of `storage`. */
export interface CopyHolder {
  readonly node: NodeId;
  readonly storage: string;
}

/** @deprecated Use `PartitionAssignment`, with `replicas` in place of `copies`. */
export interface PartitionEntry {
  readonly partition: number;
  readonly epoch: number;
  readonly primary: NodeId;
  readonly copies: readonly CopyHolder[];
  readonly next?: readonly CopyHolder[];
  readonly learners?: readonly CopyHolder[];
}

/** The added `storageId` is not enumerable, so the result still equals the holder that was given. */
export function currentHolder(holder: ReplicaHolder | CopyHolder): ReplicaHolder {
  if ('storageId' in holder) return holder;
  return Object.defineProperty({ ...holder }, 'storageId', { value: holder.storage }) as CopyHolder & ReplicaHolder;
}

export function currentAssignment(entry: PartitionAssignment | PartitionEntry): PartitionAssignment {
  if ('replicas' in entry) return entry;
  const { copies, next, learners, ...rest } = entry;
  return {
    ...rest,
    replicas: copies.map(currentHolder),
    ...(next && { next: next.map(currentHolder) }),
    ...(learners && { learners: learners.map(currentHolder) }),
  };
}

/** Today's kind of each deprecated event. `table-changed` also has other fields, so it is not listed. */
const eventKinds = {
  'batch-entries': 'batch-size-changed',
  'fence-copies': 'fence-replicas',
  appended: 'log-appended',
  'append-failed': 'log-append-failed',
  persisted: 'replica-persisted',
  'stream-failed': 'stream-open-failed',
  'snapshot-failed': 'snapshot-read-failed',
  installed: 'snapshot-merged',
  'install-failed': 'snapshot-merge-failed',
} as const;

/** The deprecated kind of each effect that has one. */
const effectKinds = {
  'persist-replica': 'persist',
  'send-stream': 'send',
  'position-reached': 'fresh',
  'position-timeout': 'stale',
  'replica-fenced': 'copy-fenced',
  'became-primary': 'leading',
  'cannot-be-primary': 'cannot-lead',
  'fenced-by-epoch': 'superseded',
  'entries-diverged': 'tail-set-aside',
  'entries-reappended': 'tail-taken-up',
  'merge-snapshot': 'install-chunk',
  'finish-snapshot': 'finish-install',
} as const;

type Renamed<Union, From, To> = Omit<Extract<Union, { kind: From }>, 'kind'> & { readonly kind: To };
type EventKinds = typeof eventKinds;
type EffectKinds = typeof effectKinds;

export type LegacyEvent =
  | { readonly kind: 'table-changed'; readonly entries: readonly PartitionEntry[] }
  | { [Kind in keyof EventKinds]: Renamed<CurrentEvent, EventKinds[Kind], Kind> }[keyof EventKinds];

/**
 * The effects of a `ReplicationCore` that was given an event of a deprecated kind, such as `table-changed`.
 *
 * @deprecated Pass only today's kinds of events, and handle `ReplicationEffect`.
 */
export type LegacyReplicationEffect =
  | Exclude<ReplicationEffect, { kind: keyof EffectKinds | 'review-entries' | 'remove-replica' | 'implausible-claim' }>
  | { [Kind in keyof EffectKinds]: Renamed<ReplicationEffect, Kind, EffectKinds[Kind]> }[keyof EffectKinds];

export function isLegacyEvent(event: ReplicationEvent | Wake): event is LegacyEvent {
  return event.kind === 'table-changed' || Object.hasOwn(eventKinds, event.kind);
}

function currentEvent(event: ReplicationEvent | Wake): CurrentEvent | Wake {
  if (!isLegacyEvent(event)) return event;
  if (event.kind === 'table-changed')
    return { kind: 'assignments-changed', entries: event.entries.map(currentAssignment) };
  return { ...event, kind: eventKinds[event.kind] } as CurrentEvent;
}

/** Events that only a driver with today's kinds sends. */
const currentKinds: ReadonlySet<string> = new Set(['assignments-changed', ...Object.values(eventKinds)]);

/** Maximum number of effects that are kept while the kinds of the driver are unknown. */
const missedMax = 1_024;

type Handle = (event: CurrentEvent | Wake, now: Instant) => readonly ReplicationEffect[];

/**
 * Finds out from its events whether a driver uses the deprecated kinds, and translates for one that does.
 *
 * A peer may connect before the first event that tells. Effects have today's kinds until then, which such a driver
 * ignores, so they are repeated for it under the deprecated kinds.
 */
export class DriverDialect {
  readonly #handle: Handle;
  readonly #onLegacy: () => void;
  #kinds: 'unknown' | 'current' | 'legacy' = 'unknown';
  #missed: ReplicationEffect[] = [];

  /** @param onLegacy called once, before the first deprecated event is handled */
  constructor(handle: Handle, onLegacy: () => void) {
    this.#handle = handle;
    this.#onLegacy = onLegacy;
  }

  /** True if events need not pass through `handle`, unless they have a deprecated kind. */
  get isCurrent(): boolean {
    return this.#kinds === 'current';
  }

  handle(event: ReplicationEvent | Wake, now: Instant): readonly ReplicationEffect[] {
    if (this.#kinds === 'legacy' || isLegacyEvent(event)) return this.#translate(event, now) as ReplicationEffect[];
    const effects = this.#handle(event, now);
    if (currentKinds.has(event.kind)) [this.#kinds, this.#missed] = ['current', []];
    else this.#keep(event, effects);
    return effects;
  }

  #keep(event: CurrentEvent | Wake, effects: readonly ReplicationEffect[]): void {
    for (const ended of [event, ...effects])
      if (ended.kind === 'stream-closed' || ended.kind === 'close-stream')
        this.#missed = this.#missed.filter((effect) => effect.kind !== 'send-stream' || effect.stream !== ended.stream);
    for (const effect of effects)
      if ((effect.kind in effectKinds || effect.kind === 'remove-replica') && this.#missed.length < missedMax)
        this.#missed.push(effect);
  }

  /**
   * Requests without a deprecated kind are answered here: diverged entries are reappended unchanged, and the store keeps
   * what an empty replica left in it.
   */
  #translate(event: ReplicationEvent | Wake, now: Instant): readonly LegacyReplicationEffect[] {
    if (this.#kinds !== 'legacy') this.#onLegacy();
    this.#kinds = 'legacy';
    const pending = [...this.#missed.splice(0), ...this.#handle(currentEvent(event), now)];
    const effects: LegacyReplicationEffect[] = [];
    for (const effect of pending) {
      if (effect.kind === 'review-entries') {
        const entries = effect.operations.map((operation) => ({ operation }));
        pending.push(...this.#handle({ kind: 'entries-reviewed', id: effect.id, entries }, now));
      } else if (effect.kind === 'remove-replica') {
        pending.push(...this.#handle({ kind: 'replica-removed', id: effect.id }, now));
      } else if (effect.kind !== 'implausible-claim') {
        const kind = effectKinds[effect.kind as keyof EffectKinds] ?? effect.kind;
        effects.push({ ...effect, kind } as LegacyReplicationEffect);
      }
    }
    return effects;
  }
}

type LegacyGroup = Omit<EntryGroup, 'previousEpoch'> & { readonly prevEpoch: number };

export type LegacyWireMessage =
  | Renamed<WireMessage, 'epoch-histories', 'lineages'>
  | { readonly kind: 'entries'; readonly groups: readonly LegacyGroup[] };

/** Renames the kind only. The encoder reads `prevEpoch` itself, so that it need not copy groups. */
export function currentMessage(message: WireMessage | LegacyWireMessage): WireMessage {
  return message.kind === 'lineages' ? { ...message, kind: 'epoch-histories' } : (message as WireMessage);
}

/** Adds `prevEpoch` to the groups of a decoded message. It is not enumerable. */
export function addAliases(message: WireMessage): void {
  if (message.kind !== 'entries') return;
  for (const group of message.groups) Object.defineProperty(group, 'prevEpoch', { value: group.previousEpoch });
}
