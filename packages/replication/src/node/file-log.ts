import { join } from 'node:path';
import { Driver, EngramError, instant, msBetween, unreachable, type Clock } from '@engram/kernel';
import { assert, checkOptions, sometimes } from '@engram/kernel/internal/core';
import { InFlight } from '@engram/kernel/internal/in-flight';
import {
  guardOfLock,
  isDiskFull,
  isOutOfDescriptors,
  lossOf,
  partsOf,
  signalOf,
  checkSignal,
  unlessAborted,
} from '@engram/kernel/internal/node';
import { checkNoOptions } from '@engram/kernel/internal/options';
import { isBytes, isError } from '@engram/kernel/internal/realms';
import { sleep } from '@engram/kernel/node';
import type { CleanShutdownMarker } from '../core/clean-shutdown-marker.js';
import { lsn, type LogEntry, type Lsn } from '../core/index.js';
import { segmentFileName } from '../core/lsn.js';
import type { AppendCall, DiskFault, LogEffect, LogEvent, Refusal } from '../core/messages.js';
import { isLong, type LogDemand, type LogHold } from '../core/retention.js';
import { WriteAheadLogCore } from '../core/write-ahead-log.js';
import { EndMarker } from './end-marker.js';
import { createWhole, ignoreMissing, type LogFile, type LogFileSystem } from './file-system.js';
import type { Waiting } from './log/durable-log.js';
import { checksum } from './log-directory.js';
import { readLog, type KnownPlaces, type ReadEntry } from './log-reader.js';
import type { OpenedLog } from './open-log.js';
import { SegmentFile } from './segment-file.js';
import type { AppendOptions, LogRecoveryReport, LogStatus, WalOptions, WriteAheadLog } from './write-ahead-log.js';

export const LAY_OUT_BYTES = 1024 * 1024;
/** How old the knowledge of an idle log may be that its directory is still there. */
const CHECK_EVERY_MS = 100;
const OPEN_AGAIN_MS = 100;
const SHORT_BYTES = 2 * 1024 * 1024;
const appendOptions = { now: true, signal: true };
const waitingOptions = { signal: true };

interface Pending<Value> {
  readonly resolve: (value: Value) => void;
  readonly reject: (error: Error) => void;
}

/** Performs the effects of the core on files and returns the results to it as events. */
export class FileLog implements WriteAheadLog {
  readonly recovery: LogRecoveryReport;
  readonly #options: WalOptions;
  readonly #directory: string;
  readonly #fileSystem: LogFileSystem;
  readonly #unlock: (() => Promise<void>) | undefined;
  readonly #places: KnownPlaces;
  readonly #end: EndMarker;
  readonly #core: WriteAheadLogCore;
  readonly #clock: Clock;
  readonly #driver: Driver<LogEvent, LogEffect>;
  /** The files that are open for writing: the newest segment and, while it is being finished, the previous one. */
  readonly #files = new Map<Lsn, SegmentFile>();
  readonly #appends = new InFlight<number, Pending<{ first: Lsn; last: Lsn }>>();
  #gathered: AppendCall[] = [];
  #nextId = 1;
  #writeBeganAt = instant(0);
  #checkpoints: Pending<void>[] = [];
  #rolls: Pending<Lsn>[] = [];
  #deletion: Promise<void> = Promise.resolve();
  #closing: Promise<void> | undefined;
  #closed: Pending<void> | undefined;
  #defect: Error | undefined;
  /** Set once the directory is found to be removed or replaced. */
  #loss: Error | undefined;
  #checkedAt = instant(0);
  #newestPath: string;
  #needed: (() => LogHold | undefined) | undefined;

  constructor(
    options: WalOptions,
    directory: string,
    fileSystem: LogFileSystem,
    { start, recovered, strays, unverifiedLsn, places }: OpenedLog,
    newest: LogFile,
    unlock: (() => Promise<void>) | undefined,
  ) {
    this.#unlock = unlock;
    this.#options = options;
    this.#directory = directory;
    this.#fileSystem = fileSystem;
    this.#places = places;
    this.#end = new EndMarker(fileSystem, directory, start);
    const { firstLsn, nextLsn, entries, hlcHighWater, tornTail, gaps } = recovered;
    this.recovery = {
      firstLsn,
      nextLsn,
      segments: start.segments.length,
      entries,
      hlcHighWater,
      gaps,
      strays,
      ...(tornTail && { tornTail }),
      ...(unverifiedLsn !== undefined && { unverifiedLsn }),
    };
    this.#core = new WriteAheadLogCore(checksum, start, options);
    const last = start.segments.at(-1);
    this.#newestPath = this.#path(last?.firstLsn ?? nextLsn);
    this.#files.set(last?.firstLsn ?? nextLsn, this.#segmentFile(newest, last?.bytes ?? 0));
    this.#clock = options.clock ?? partsOf(options.host).clock;
    this.#driver = new Driver(this.#core, this.#clock, (effect) => this.#perform(effect));
  }

  append(entries: readonly LogEntry[], options?: AppendOptions): Promise<{ first: Lsn; last: Lsn }> {
    let signal: AbortSignal | undefined;
    const appended = new Promise<{ first: Lsn; last: Lsn }>((resolve, reject) => {
      if (options !== undefined) checkOptions('append', options, appendOptions);
      signal = signalOf(options);
      const id = this.#nextId++;
      this.#appends.set(id, { resolve, reject });
      this.#gathered.push({ id, entries });
      if (options?.now) return this.#handOver();
      // Calls from the same turn of the event loop share a group, even if the disk is idle.
      if (this.#gathered.length === 1) this.#clock.soon(() => this.#handOver());
    });
    return unlessAborted(appended, signal);
  }

  read(from: Lsn, given?: Waiting | Uint8Array): AsyncIterable<ReadEntry> {
    const buffer = isBytes(given) ? given : undefined;
    const { signal } = isBytes(given) ? {} : checked('read', given);
    checkSignal(signal);
    const entries = readLog(this.#fileSystem, this.#directory, () => this.#core.segments, from, this.#places, buffer);
    return signal ? untilAborted(entries, signal) : entries;
  }

  async checkpoint(applied: Lsn, options?: Waiting): Promise<void> {
    const signal = signalOf(checked('checkpoint', options));
    return unlessAborted(this.#checkpoint(applied, false), signal);
  }

  async discard(applied: Lsn, options?: Waiting): Promise<void> {
    const signal = signalOf(checked('discard', options));
    return unlessAborted(this.#checkpoint(applied, true), signal);
  }

  trim(applied: Lsn, demand: LogDemand): Promise<void> {
    const liveBytes = Math.max(demand.liveBytes, this.#options.shortBytes ?? SHORT_BYTES);
    return this.#checkpoint(applied, false, { ...demand, liveBytes });
  }

  async rollIfLong(liveBytes: number): Promise<boolean> {
    if (!isLong(this.#core.segments, liveBytes, (this.#options.shortBytes ?? SHORT_BYTES) / 2)) return false;
    sometimes('a segment is finished early');
    // A log that refuses reports its state, and can still delete its older segments.
    return this.roll().then(
      () => true,
      () => false,
    );
  }

  hold(needed: () => LogHold | undefined): void {
    this.#needed = needed;
  }

  roll(options: Waiting = {}): Promise<Lsn> {
    let signal: AbortSignal | undefined;
    const rolled = new Promise<Lsn>((resolve, reject) => {
      signal = signalOf(checked('roll', options));
      this.#handOver();
      this.#rolls.push({ resolve, reject });
      this.#dispatch({ kind: 'roll' });
    });
    return unlessAborted(rolled, signal);
  }

  #checkpoint(applied: Lsn, discards: boolean, demand?: LogDemand): Promise<void> {
    if (!Number.isSafeInteger(applied) || applied < 0 || applied > this.#core.durableLsn) {
      const message = `a checkpoint must lie between 0 and the last durable entry, ${this.#core.durableLsn}; got ${applied}`;
      return Promise.reject(new EngramError('invalid_argument', message, { details: { applied } }));
    }
    return new Promise((resolve, reject) => {
      this.#checkpoints.push({ resolve, reject });
      this.#dispatch({ kind: 'checkpoint', applied, discards, demand, hold: this.#needed?.() });
    });
  }

  status(): LogStatus {
    const { reason, firstLsn, nextLsn, durableLsn, segments, queuedBytes } = this.#core;
    if (this.#unlock && !this.#closing && msBetween(this.#checkedAt, this.#clock.now()) >= CHECK_EVERY_MS)
      this.#checkDirectory();
    const failure = this.#defect ?? this.#loss;
    const state = failure ? 'failed' : this.#core.state;
    const bytes = segments.reduce((sum, segment) => sum + segment.bytes, 0);
    return {
      state,
      firstLsn,
      nextLsn,
      durableLsn,
      segments: segments.length,
      bytes,
      queuedBytes,
      ...(state !== 'accepting' && { reason: failure?.message ?? reason }),
      ...(state === 'full' && this.#core.shortage.code === 'overloaded' && { isOutOfDescriptors: true }),
    };
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async close(options: unknown = undefined): Promise<void> {
    checkNoOptions('close', options);
    if (this.#closing) return this.#closing;
    const closed = new Promise<void>((resolve, reject) => {
      this.#closed = { resolve, reject };
      this.#handOver();
      this.#dispatch({ kind: 'close' });
    });
    this.#closing = this.#unlock ? closed.finally(this.#unlock) : closed;
    return this.#closing;
  }

  #handOver(): void {
    if (this.#gathered.length === 0) return;
    const calls = this.#gathered;
    this.#gathered = [];
    this.#dispatch({ kind: 'append', calls });
  }

  #perform(effect: LogEffect): void {
    switch (effect.kind) {
      case 'open-segment':
        return this.#answer(this.#openSegment(effect.segment, effect.header), 'segment-opened', 'segment-open-failed');
      case 'write':
        this.#writeBeganAt = this.#clock.now();
        return this.#answer(this.#write(effect.segment, effect.bytes, effect.offset), 'written', 'write-failed');
      case 'sync':
        return this.#answer(this.#sync(effect.segment), 'synced', 'sync-failed');
      case 'truncate':
        return this.#answer(this.#truncate(effect.segment, effect.bytes), 'truncated', 'truncate-failed');
      case 'delete-segment':
        return this.#deleteSegment(effect.segment);
      case 'acknowledge':
        return this.#settle(effect.id)?.resolve({ first: effect.first, last: effect.last });
      case 'reject':
        return this.#settle(effect.id)?.reject(errorOf(effect.refusal));
      case 'retention-settled':
        return this.#settleCheckpoints(effect.failure);
      case 'rolled':
        for (const { resolve, reject } of this.#rolls.splice(0))
          if (effect.refusal) reject(errorOf(effect.refusal));
          else resolve(effect.first);
        return;
      case 'state-changed':
        return this.#options.onStateChange?.(effect.state, effect.reason);
      case 'finish':
        return void this.#finish(effect.mark);
      default:
        return unreachable(effect);
    }
  }

  /** Invariant: the directory was in its place after each acknowledged append was made. It is checked while the disk works. */
  #write(segment: Lsn, bytes: Uint8Array, offset: number): Promise<void> {
    const written = this.#file(segment).write(bytes, offset);
    this.#checkDirectory();
    return this.#loss ? written.then(() => Promise.reject(this.#loss)) : written;
  }

  #checkDirectory(): void {
    const guard = guardOfLock(this.#unlock);
    if (!guard) return;
    this.#checkedAt = this.#clock.now();
    this.#loss ??= lossOf(guard, this.#newestPath);
  }

  async #openSegment(segment: Lsn, header: Uint8Array): Promise<void> {
    const path = this.#path(segment);
    await createWhole(this.#fileSystem, this.#directory, path, header);
    this.#files.set(segment, this.#segmentFile(await this.#fileSystem.openForWriting(path), header.length));
    this.#newestPath = path;
  }

  #segmentFile(file: LogFile, bytes: number): SegmentFile {
    // Zeros far beyond the end of a segment could take the room that the next one needs.
    const { segmentBytesMax = Infinity, layOutBytes = Math.min(LAY_OUT_BYTES, segmentBytesMax) } = this.#options;
    return new SegmentFile(file, bytes, layOutBytes);
  }

  async #sync(segment: Lsn): Promise<void> {
    const file = this.#file(segment);
    const from = file.isSynced ? this.#writeBeganAt : this.#clock.now();
    if (!file.isSynced) await file.dataSync();
    this.#options.onFsync?.(msBetween(from, this.#clock.now()) / 1_000);
    const grownTo = file.takeGrowth();
    if (grownTo !== undefined && segment === this.#core.segments.at(-1)?.firstLsn)
      await this.#end.reserve(segment, grownTo);
    await this.#releaseFinished(segment);
  }

  async #truncate(segment: Lsn, bytes: number): Promise<void> {
    await this.#releaseReservedSpace();
    await this.#file(segment).truncate(bytes);
    await this.#file(segment).dataSync();
    await this.#releaseFinished(segment);
  }

  /** The group in flight cannot be refused before it is cut off, so it waits for a descriptor. Later appends are refused. */
  async #releaseReservedSpace(): Promise<void> {
    for (;;) {
      try {
        return await this.#end.release();
      } catch (error) {
        if (!isOutOfDescriptors(error) || this.#closing) throw error;
      }
      await sleep(this.#clock, OPEN_AGAIN_MS);
    }
  }

  /** Closes a finished segment once its end is synced. It is not written again. */
  async #releaseFinished(segment: Lsn): Promise<void> {
    if (segment === this.#core.segments.at(-1)?.firstLsn) return;
    const file = this.#file(segment);
    this.#files.delete(segment);
    await file.finish();
  }

  #deleteSegment(segment: Lsn): void {
    const work = this.#fileSystem
      .remove(this.#path(segment))
      .catch(ignoreMissing)
      .then(() => this.#fileSystem.syncDirectory(this.#directory));
    this.#deletion = work.then(
      () => this.#dispatch({ kind: 'segment-deleted', segment }),
      (error: unknown) => this.#dispatch({ kind: 'segment-delete-failed', message: messageOf(error) }),
    );
  }

  async #finish(mark: CleanShutdownMarker | undefined): Promise<void> {
    await this.#deletion;
    await this.#end.close(mark);
    await this.#closeFiles();
    this.#closed?.resolve();
  }

  async #closeFiles(): Promise<void> {
    const files = [...this.#files.values()];
    this.#files.clear();
    for (const file of files) await file.finish(this.#end.hasReservedSpace);
  }

  #answer(
    work: Promise<void>,
    done: 'segment-opened' | 'written' | 'synced' | 'truncated',
    failed: 'segment-open-failed' | 'write-failed' | 'sync-failed' | 'truncate-failed',
  ): void {
    work.then(
      () => {
        this.#dispatch({ kind: done });
        if (done === 'synced' && !this.#closing) this.#end.synced(lsn(this.#core.durableLsn + 1), this.#clock.now());
      },
      (error: unknown) => {
        this.#dispatch({ kind: failed, cause: faultOf(error), message: messageOf(error) });
      },
    );
  }

  /** If the core violates one of its own invariants, the log stops permanently, and every waiting call is rejected. */
  #dispatch(event: LogEvent): void {
    try {
      if (!this.#defect) this.#driver.dispatch(event);
    } catch (error) {
      this.#defect = isError(error) ? error : new Error(String(error));
    }
    const defect = this.#defect;
    if (!defect) return;
    for (const id of [...this.#appends.view.keys()])
      this.#settle(id)?.reject(
        errorOf({ code: 'log_failed', message: `the log has stopped: ${defect.message}`, indeterminate: true }, defect),
      );
    for (const waiting of [...this.#checkpoints.splice(0), ...this.#rolls.splice(0)]) waiting.reject(defect);
    void this.#closeFiles();
    this.#closed?.reject(defect);
  }

  #settle(id: number): Pending<{ first: Lsn; last: Lsn }> | undefined {
    const waiting = this.#appends.get(id);
    this.#appends.delete(id);
    return waiting;
  }

  #settleCheckpoints(failure: string | undefined): void {
    for (const waiting of this.#checkpoints.splice(0)) {
      if (failure === undefined) waiting.resolve();
      else
        waiting.reject(
          new EngramError('unavailable', `deleting a segment failed: ${failure}`, {
            hint: 'The log still accepts writes; the next checkpoint retries.',
          }),
        );
    }
  }

  #file(segment: Lsn): SegmentFile {
    const file = this.#files.get(segment);
    assert(file, 'the core writes only to segments that are open', { segment });
    return file;
  }

  #path(segment: Lsn): string {
    return join(this.#directory, segmentFileName(segment));
  }
}

function checked(method: string, options: Waiting = {}): Waiting {
  checkOptions(method, options, waitingOptions);
  return options;
}

async function* untilAborted(entries: AsyncIterable<ReadEntry>, signal: AbortSignal): AsyncGenerator<ReadEntry> {
  signal.throwIfAborted();
  for await (const entry of entries) {
    signal.throwIfAborted();
    yield entry;
  }
}

function faultOf(error: unknown): DiskFault {
  if (isOutOfDescriptors(error)) return 'no-descriptors';
  return isDiskFull(error) ? 'no-space' : 'other';
}

function errorOf({ code, message, indeterminate }: Refusal, cause?: Error): EngramError {
  return new EngramError(code, message, {
    ...(cause && { cause }),
    ...(code === 'log_failed' && { details: { indeterminate } }),
  });
}

function messageOf(error: unknown): string {
  return isError(error) ? error.message : String(error);
}
