import { instant, plusMs, unreachable, type Core, type Hlc, type Instant, type Wake } from '@engram/kernel';
import { assert, sometimes } from '@engram/kernel/internal/core';
import { AppendQueue, type SizedCall } from './append-queue.js';
import type { Checksum } from './checksum.js';
import { lsn, plus, type Lsn } from './lsn.js';
import type { AppendCall, DiskFault, LogEffect, LogEvent, LogState, Refusal } from './messages.js';
import { resolveLogOptions, type LogOptions } from './options.js';
import { FrameWriter, SYNC_MARKER_BYTES } from './record.js';
import { deletableSegments, type LogDemand, type LogHold, type SegmentSummary } from './retention.js';
import { encodeSegmentHeader, frameSeed, SEGMENT_HEADER_BYTES } from './segment-header.js';

/** State of the log when the core starts: the result of recovery, after repair and sync. */
export interface LogStart {
  readonly logId: bigint;
  /** Oldest first. There is at least one segment, and the last one is the newest. */
  readonly segments: readonly SegmentSummary[];
  readonly nextLsn: Lsn;
  readonly hlcHighWater: Hlc;
  /** True if a marker or a later segment proves that every entry is durable. */
  readonly sealed: boolean;
}

/** One write to the log. Only `entries` has calls. The other purposes carry no entry and use no position. */
interface Group {
  readonly purpose: 'entries' | 'sync-marker' | 'continued' | 'probe';
  readonly calls: readonly SizedCall[];
  readonly bytes: number;
  readonly segment: Segment;
}

type Segment = { -readonly [Key in keyof SegmentSummary]: SegmentSummary[Key] };

/** The disk operation in flight on the newest segments. There is at most one. */
type Step = 'idle' | 'opening' | 'writing' | 'syncing' | 'truncating' | 'finished';

/**
 * The write-ahead log as a state machine. It decides what is written where, when an append is acknowledged, when a
 * segment is finished or deleted, and how the log reacts to disk errors.
 *
 * Group commit (DeWitt et al., "Implementation Techniques for Main Memory Database Systems", 1984): while one group
 * is written and synced, new appends queue up. The next group takes them together.
 *
 * Four invariants:
 * - A group is written only after the previous group is synced. Therefore the first position of a group proves that
 *   everything before it is durable.
 * - An append is acknowledged only after `synced`.
 * - If the disk has no room for a group, the partial write is truncated durably before its appends are refused.
 *   Refused entries therefore cannot reappear.
 * - If a segment could not be opened for lack of descriptors, nothing is written until it is open. Its file may
 *   exist already, and an entry in the older segment would overlap it.
 */
export class WriteAheadLogCore implements Core<LogEvent, LogEffect> {
  readonly #checksum: Checksum;
  readonly #options: Required<LogOptions>;
  readonly #logId: bigint;
  readonly #segments: Segment[];
  readonly #queue: AppendQueue;
  readonly #writer: FrameWriter;
  #effects: LogEffect[] = [];
  #state: LogState = 'accepting';
  #reason = '';
  /** The code of the refusals while the state is `full`. */
  #fullCode: 'disk_full' | 'overloaded' = 'disk_full';
  #hasHalfOpenSegment = false;
  #step: Step = 'idle';
  #group: Group | undefined;
  /** The next group, while a new segment is opened for it. */
  #held: readonly SizedCall[] | undefined;
  /** The position of the next entry. Everything before it is durable. */
  #nextLsn: Lsn;
  #hlcHighWater: Hlc;
  #sealed: boolean;
  /** When the next sync marker is due. It starts at 0, so the marker for recovered entries is written at once. */
  #sealAt = instant(0);
  #probeAt: Instant | undefined;
  #closing = false;
  /** The highest checkpoint so far, and the segment that is being deleted because of it. */
  #applied = lsn(0);
  #deleting: Lsn | undefined;
  /** The highest checkpoint that `retainBytes` does not apply to. */
  #discarded = lsn(0);
  #hold: LogHold | undefined;
  #demand: LogDemand | undefined;
  #isRolling = false;

  constructor(checksum: Checksum, start: LogStart, options: LogOptions = {}) {
    assert(start.segments.length > 0, 'a log has at least one segment');
    this.#checksum = checksum;
    this.#options = resolveLogOptions(options);
    this.#logId = start.logId;
    this.#segments = start.segments.map((segment) => ({ ...segment }));
    this.#queue = new AppendQueue(this.#options);
    this.#writer = new FrameWriter(checksum);
    this.#nextLsn = start.nextLsn;
    this.#hlcHighWater = start.hlcHighWater;
    this.#sealed = start.sealed;
    assert(this.#newest().lastLsn === this.#nextLsn - 1, 'the newest segment ends where the log ends', {
      nextLsn: this.#nextLsn,
    });
  }

  get state(): LogState {
    return this.#state;
  }
  get reason(): string {
    return this.#reason;
  }
  /** Why an append is refused while the state is `full`. @internal */
  get shortage(): Refusal {
    return { code: this.#fullCode, message: this.#reason, indeterminate: false };
  }
  get firstLsn(): Lsn {
    return this.#segments[0]?.firstLsn ?? this.#nextLsn;
  }
  get nextLsn(): Lsn {
    return this.#nextLsn;
  }
  get durableLsn(): Lsn {
    return lsn(this.#nextLsn - 1);
  }
  /** Oldest first. `bytes` counts durable frames only, so readers must stop there. */
  get segments(): readonly SegmentSummary[] {
    return this.#segments;
  }
  /** Bytes of frames not yet acknowledged. */
  get queuedBytes(): number {
    return this.#queue.bytes + this.#inFlightBytes();
  }

  handle(event: LogEvent | Wake, now: Instant): readonly LogEffect[] {
    this.#effects = [];
    this.#absorb(event, now);
    return this.#effects;
  }

  nextWake(): Instant | undefined {
    if (this.#step !== 'idle') return undefined;
    if (this.#state === 'full') return this.#probeAt;
    return this.#state === 'accepting' && !this.#sealed ? this.#sealAt : undefined;
  }

  #absorb(event: LogEvent | Wake, now: Instant): void {
    switch (event.kind) {
      case 'append':
        return this.#accept(event.calls);
      case 'segment-opened':
        return this.#afterOpen();
      case 'segment-open-failed':
        return this.#openFailed(event.cause, event.message, now);
      case 'written':
        return this.#afterWrite();
      case 'write-failed':
        return this.#writeFailed(event.cause, event.message, now);
      case 'synced':
        return this.#afterSync(now);
      case 'sync-failed':
        return this.#fail(`syncing the log failed: ${event.message}`);
      case 'truncated':
        return this.#afterTruncate();
      case 'truncate-failed':
        return this.#fail(`cutting off an unfinished group failed: ${event.message}`);
      case 'segment-deleted':
        return this.#afterDelete(event.segment);
      case 'segment-delete-failed':
        return this.#deleteFailed(event.message);
      case 'checkpoint':
        this.#hold = event.hold;
        this.#demand = event.demand;
        return this.#deleteCovered(event.applied, event.discards === true);
      case 'roll':
        this.#isRolling = true;
        return this.#proceed();
      case 'close':
        return this.#close();
      case 'wake':
        return this.#onWake(now);
      default:
        return unreachable(event);
    }
  }

  #accept(calls: readonly AppendCall[]): void {
    for (const call of calls) {
      const refusal = this.#refusalByState() ?? this.#queue.offer(call, this.#inFlightBytes());
      if (refusal) this.#rejectAll([call], refusal);
    }
    this.#proceed();
  }

  #refusalByState(): Refusal | undefined {
    if (this.#closing || this.#state === 'closed')
      return { code: 'shutting_down', message: 'the log is being closed', indeterminate: false };
    if (this.#state === 'full') return this.shortage;
    if (this.#state === 'failed')
      return { code: 'log_failed', message: `the log has stopped: ${this.#reason}`, indeterminate: false };
    return undefined;
  }

  /** Starts the next operation if the disk is idle: a roll, then queued appends, then the steps of closing. */
  #proceed(): void {
    if (this.#isRolling && (this.#step === 'idle' || this.#step === 'finished')) this.#roll();
    if (this.#step !== 'idle') return;
    if (this.#state === 'accepting' && !this.#queue.empty) return this.#startGroup(this.#queue.takeGroup());
    if (!this.#closing) return;
    if (this.#state === 'accepting' && !this.#sealed) return this.#writeSeal('sync-marker', this.#newest());
    this.#finish();
  }

  #roll(): void {
    const { firstLsn: first, lastLsn } = this.#newest();
    const refusal = lastLsn < first ? undefined : this.#refusalByState();
    if (lastLsn >= first && refusal === undefined) return this.#openSegment();
    this.#isRolling = false;
    this.#effects.push({ kind: 'rolled', first, ...(refusal && { refusal }) });
  }

  #startGroup(calls: readonly SizedCall[]): void {
    const bytes = bytesOf(calls);
    const segment = this.#newest();
    const holdsEntries = segment.lastLsn >= segment.firstLsn;
    if (holdsEntries && segment.bytes + bytes > this.#options.segmentBytesMax) {
      this.#held = calls;
      return this.#openSegment();
    }
    this.#writer.begin(this.#seedOf(segment), bytes);
    let entries = 0;
    for (const call of calls) {
      for (const entry of call.entries) {
        this.#writer.entry(plus(this.#nextLsn, entries), entries, entry);
        entries++;
      }
    }
    this.#write({ purpose: 'entries', calls, bytes, segment }, this.#writer.written());
  }

  #openSegment(): void {
    this.#step = 'opening';
    const header = encodeSegmentHeader(
      { logId: this.#logId, firstLsn: this.#nextLsn, precedingLsn: this.durableLsn, hlcHighWater: this.#hlcHighWater },
      this.#checksum,
    );
    this.#effects.push({ kind: 'open-segment', segment: this.#nextLsn, header });
  }

  /** The new segment exists durably. Only now may the old segment state that the log continues. */
  #afterOpen(): void {
    assert(this.#step === 'opening', 'no segment was being opened');
    const finished = this.#newest();
    this.#segments.push({ firstLsn: this.#nextLsn, lastLsn: this.durableLsn, bytes: SEGMENT_HEADER_BYTES });
    if (this.#hasHalfOpenSegment) this.#enter('accepting', 'the next segment is open');
    this.#hasHalfOpenSegment = false;
    this.#writeSeal('continued', finished);
  }

  #openFailed(cause: DiskFault, message: string, now: Instant): void {
    assert(this.#step === 'opening', 'no segment was being opened');
    if (cause === 'other') return this.#fail(`opening a segment failed: ${message}`);
    this.#step = 'idle';
    if (cause === 'no-descriptors') this.#hasHalfOpenSegment = true;
    this.#becomeFull(cause, message, now);
    this.#proceed();
  }

  #writeSeal(purpose: 'sync-marker' | 'continued', segment: Segment): void {
    this.#writer.begin(this.#seedOf(segment), SYNC_MARKER_BYTES);
    this.#writer.seal(this.durableLsn, purpose === 'continued');
    this.#write({ purpose, calls: [], bytes: SYNC_MARKER_BYTES, segment }, this.#writer.written());
  }

  #write(group: Group, bytes: Uint8Array): void {
    assert(!this.#hasHalfOpenSegment, 'nothing is written before a half-open segment is open');
    assert(bytes.length === group.bytes, 'a group takes the bytes it was sized for', {
      written: bytes.length,
      sized: group.bytes,
    });
    this.#step = 'writing';
    this.#group = group;
    this.#effects.push({ kind: 'write', segment: group.segment.firstLsn, offset: group.segment.bytes, bytes });
  }

  #afterWrite(): void {
    const group = this.#underWay('writing');
    if (group.purpose === 'probe') return this.#truncate(group.segment);
    this.#step = 'syncing';
    this.#effects.push({ kind: 'sync', segment: group.segment.firstLsn });
  }

  #writeFailed(cause: DiskFault, message: string, now: Instant): void {
    const group = this.#underWay('writing');
    if (cause === 'other') return this.#fail(`writing the log failed: ${message}`);
    this.#becomeFull(cause, message, now);
    this.#truncate(group.segment);
  }

  /** Removes the partial group from the file, durably, before its appends are refused. */
  #truncate(segment: Segment): void {
    this.#step = 'truncating';
    this.#effects.push({ kind: 'truncate', segment: segment.firstLsn, bytes: segment.bytes });
  }

  #afterTruncate(): void {
    const group = this.#underWay('truncating');
    this.#step = 'idle';
    this.#group = undefined;
    this.#rejectAll(group.calls, this.shortage);
    // `#probeAt` is set only if the probe did not fit.
    if (group.purpose === 'probe' && this.#probeAt === undefined) this.#enter('accepting', 'the disk has room again');
    this.#proceed();
  }

  #afterSync(now: Instant): void {
    const { purpose, calls, bytes, segment } = this.#underWay('syncing');
    this.#step = 'idle';
    this.#group = undefined;
    segment.bytes += bytes;
    if (purpose === 'entries') {
      this.#acknowledge(calls);
      segment.lastLsn = this.durableLsn;
      this.#sealed = false;
      this.#sealAt = plusMs(now, this.#options.sealAfterMs);
    }
    // After a `continued` marker no sync marker is needed: the newer segment proves the same.
    if (purpose === 'sync-marker' || purpose === 'continued') this.#sealed = true;
    const held = this.#held;
    this.#held = undefined;
    return held ? this.#startGroup(held) : this.#proceed();
  }

  #acknowledge(calls: readonly SizedCall[]): void {
    for (const { id, entries } of calls) {
      const first = this.#nextLsn;
      this.#nextLsn = plus(first, entries.length);
      for (const entry of entries) if (entry.hlc > this.#hlcHighWater) this.#hlcHighWater = entry.hlc;
      this.#effects.push({ kind: 'acknowledge', id, first, last: this.durableLsn });
    }
  }

  #onWake(now: Instant): void {
    const at = this.nextWake();
    if (at === undefined || at > now) return;
    if (this.#state === 'accepting') return this.#writeSeal('sync-marker', this.#newest());
    this.#probeAt = undefined;
    if (this.#hasHalfOpenSegment) return this.#openSegment();
    const bytes = new Uint8Array(this.#options.fullProbeBytes);
    this.#write({ purpose: 'probe', calls: [], bytes: bytes.length, segment: this.#newest() }, bytes);
  }

  /** Refuses the queued appends. The appends of the group in flight are refused after it is truncated. */
  #becomeFull(cause: Exclude<DiskFault, 'other'>, message: string, now: Instant): void {
    this.#probeAt = plusMs(now, this.#options.fullProbeMs);
    const code = cause === 'no-space' ? 'disk_full' : 'overloaded';
    if (this.#state === 'full' && this.#fullCode === code) return;
    this.#fullCode = code;
    this.#enter('full', `${cause === 'no-space' ? 'the disk is full' : 'no file descriptor is left'}: ${message}`);
    this.#rejectWaiting(this.shortage);
  }

  /** Stops all acknowledgements. The state of the page cache after a failed sync is unknown, so no sync is retried. */
  #fail(reason: string): void {
    const calls = this.#group?.calls ?? [];
    this.#step = 'idle';
    this.#group = undefined;
    this.#enter('failed', reason);
    this.#rejectAll(calls, { code: 'log_failed', message: reason, indeterminate: true });
    this.#rejectWaiting({ code: 'log_failed', message: `the log has stopped: ${reason}`, indeterminate: false });
    this.#proceed();
  }

  #deleteCovered(applied: Lsn, discards: boolean): void {
    assert(applied <= this.durableLsn, 'a checkpoint cannot cover what is not durable', {
      applied,
      durable: this.durableLsn,
    });
    if (applied > this.#applied) this.#applied = applied;
    if (discards && applied > this.#discarded) this.#discarded = applied;
    if (this.#deleting === undefined) this.#deleteNext();
  }

  /**
   * Deletes one segment at a time. If a later deletion succeeded and an earlier one failed, the log would have a gap.
   * A segment that is still being written stays until the next checkpoint.
   */
  #deleteNext(): void {
    const retainBytes = this.#retainBytesFor(this.#segments[0]!);
    const [oldest] = this.#step === 'finished' ? [] : deletableSegments(this.#segments, this.#applied, retainBytes);
    this.#deleting = oldest && oldest.firstLsn !== this.#group?.segment.firstLsn ? oldest.firstLsn : undefined;
    if (oldest && this.#demand && retainBytes < this.#options.retainBytes)
      sometimes('a log is trimmed to its live data');
    this.#effects.push(
      this.#deleting === undefined
        ? { kind: 'retention-settled' }
        : { kind: 'delete-segment', segment: this.#deleting },
    );
  }

  /** How much log must remain without this segment. */
  #retainBytesFor({ lastLsn }: Segment): number {
    const { retainBytes } = this.#options;
    if (lastLsn <= this.#discarded) return 0;
    if (this.#hold && lastLsn >= this.#hold.from) return retainBytes + this.#hold.bytes;
    if (!this.#demand || lastLsn >= (this.#demand.neededFrom ?? Infinity)) return retainBytes;
    return Math.min(retainBytes, this.#demand.liveBytes);
  }

  #afterDelete(segment: Lsn): void {
    assert(segment === this.#deleting && this.#segments[0]?.firstLsn === segment, 'segments are deleted oldest first', {
      segment,
    });
    this.#segments.shift();
    this.#deleteNext();
  }

  /** The segment stays in the log. The next checkpoint retries the deletion. */
  #deleteFailed(failure: string): void {
    this.#deleting = undefined;
    this.#effects.push({ kind: 'retention-settled', failure });
  }

  #close(): void {
    this.#closing = true;
    this.#proceed();
  }

  #finish(): void {
    this.#step = 'finished';
    const failed = this.#state === 'failed';
    this.#enter('closed', failed ? this.#reason : 'closed in an orderly way');
    this.#effects.push({ kind: 'finish', ...(!failed && { mark: { logId: this.#logId, nextLsn: this.#nextLsn } }) });
  }

  #enter(state: LogState, reason: string): void {
    this.#state = state;
    this.#reason = reason;
    this.#effects.push({ kind: 'state-changed', state, reason });
  }

  #rejectWaiting(refusal: Refusal): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    this.#rejectAll(held, refusal);
    this.#rejectAll(this.#queue.takeAll(), refusal);
  }

  #rejectAll(calls: readonly AppendCall[], refusal: Refusal): void {
    for (const { id } of calls) this.#effects.push({ kind: 'reject', id, refusal });
  }

  #underWay(step: Step): Group {
    assert(this.#step === step && this.#group, `the disk answered although the log was not ${step}`, {
      step: this.#step,
    });
    return this.#group;
  }

  #newest(): Segment {
    const newest = this.#segments.at(-1);
    assert(newest, 'a log has at least one segment');
    return newest;
  }

  #seedOf(segment: Segment): number {
    return frameSeed(this.#logId, segment.firstLsn, this.#checksum);
  }

  #inFlightBytes(): number {
    const written = this.#group?.purpose === 'entries' ? this.#group.bytes : 0;
    return written + bytesOf(this.#held ?? []);
  }
}

function bytesOf(calls: readonly SizedCall[]): number {
  return calls.reduce((sum, call) => sum + call.bytes, 0);
}
