import { dirname, join } from 'node:path';
import { EngramError, OptionsError } from '@engram/kernel';
import { assert } from '@engram/kernel/internal/core';
import { guardedFiles, guardOfLock, type CloseStack } from '@engram/kernel/internal/node';
import { lsn, type LogEntry, type LoggedEntry, type Lsn } from '../../core/index.js';
import { parseSegmentFileName, plus } from '../../core/lsn.js';
import { decodeEntry, kindOf } from '../../core/log/entry-forms.js';
import { EntryPlaces, type EntryPlace } from '../../core/log/entry-places.js';
import { stages, type FormatStage } from '../../core/log/format-stage.js';
import { HiddenPlaces } from '../../core/log/hidden-places.js';
import { Ledger, positionOf, seqOf, type LedgerRecord, type StoredLedger } from '../../core/log/ledger.js';
import type { Admission } from '../../core/log/replica-set.js';
import { noteOnceCommitted } from '../../core/log/rescue.js';
import { LogReplay } from '../../core/shipping/log-replay.js';
import { weightOf } from '../../core/shipping/log-writer.js';
import type { PartitionReplica } from '../../core/shipping/partition-replica.js';
import { isControl } from '../../core/shipping/payload.js';
import { ignoreMissing } from '../file-system.js';
import { attempt, lockLog } from '../log-directory.js';
import { openWriteAheadLog, type WriteAheadLog } from '../write-ahead-log.js';
import { CommitMark } from './commit-mark.js';
import { isDescriptorShortage } from './descriptor-shortage.js';
import { damagedLog, withOwnHint } from './errors.js';
import type { LogSettings } from './settings.js';
import { StateFile, type StoredState } from './state-file.js';

const readBytesMax = 1024 * 1024;
/** The only epoch of a log without replicas. */
export const singleEpoch = 1;

/** The directory of one replica: its entries in `segments`, and its state. */
export class LogStorage {
  /** The shipping core advances it. */
  readonly replica: PartitionReplica;
  readonly replay: LogReplay;
  /** The cursors that are not replicated. */
  readonly cursors: Map<string, number>;
  readonly wal: WriteAheadLog;
  commitMark!: CommitMark;
  logId: string | undefined;
  isVoter: boolean;
  /** Whether this replica has joined a log that had begun, or has skipped entries. Its readers may then lack what is trimmed. */
  mayHaveMissed: boolean;
  /** The next save stores it. `FormatGate` advances it. */
  stage: FormatStage;
  /** The oldest entry that is not trimmed, and a position from which a reader reaches it. */
  first: EntryPlace;
  /** Told when a save or a read fails for lack of file descriptors. */
  onDescriptorShortage: (error: EngramError) => void = () => undefined;
  readonly #settings: LogSettings;
  readonly #file: StateFile;
  /** What the state said about its owner, if the log had no replicas until this start. */
  readonly #single: Pick<StoredState, 'id' | 'replicas' | 'isVoter'> | undefined;
  #wasSingle: boolean;
  readonly #ledger = new Ledger();
  readonly #places = new EntryPlaces();
  readonly #hidden = new HiddenPlaces();
  /** The latest entries, without gaps, so that a reader that keeps up reads no file. */
  #tail: LogEntry[] = [];
  #tailBytes = 0;
  #hasReaders = false;

  static async open(settings: LogSettings, stack: CloseStack): Promise<LogStorage> {
    const { directory, clock, random, tuning } = settings;
    await attempt(`creating ${directory}`, settings.files.makeDirectory(directory));
    const unlock = await lockLog(settings.files, directory);
    if (unlock) stack.defer(unlock);
    const files = guardedFiles(settings.files, guardOfLock(unlock));
    if ((await attempt(`listing ${directory}`, files.list(directory))).some((name) => parseSegmentFileName(name)))
      throw new OptionsError('directory', `names ${directory}, whose log only openWriteAheadLog can open`);
    const file = new StateFile(files, directory);
    const state = await file.read();
    if (state && !grows(state, settings)) checkOwner(state, settings);
    const segments = join(directory, 'segments');
    if (
      state &&
      !(await attempt(`listing ${segments}`, files.list(segments).catch(ignoreMissing)))?.some(parseSegmentFileName)
    )
      throw damagedLog(`${directory} has its file state, but the files in ${segments} are missing`);
    // A process that crashed may have left the state renamed, but not durable.
    for (const path of [directory, dirname(directory)]) await attempt(`syncing ${path}`, files.syncDirectory(path));
    const wal = stack.use(
      await openWriteAheadLog({
        ...tuning.wal,
        directory: segments,
        knownDurableLsn: state?.record.lsn ?? 0,
        retainBytes: 0,
        fileSystem: files,
        clock,
        random,
      }),
    );
    if (!state && wal.recovery.nextLsn > 1) throw damagedLog(`${directory} has entries, but its file state is missing`);
    const storage = new LogStorage(settings, file, wal, state);
    if (wal.recovery.gaps.length > 0 || wal.recovery.firstLsn > storage.first.lsn)
      throw damagedLog(`entries are missing in ${directory}`);
    for await (const logged of wal.read(storage.first.lsn, new Uint8Array(readBytesMax))) {
      const misfit = storage.replay.add(logged);
      if (misfit) throw damagedLog(`the entries in ${directory} do not fit its file state: ${misfit}`);
      storage.#places.add(logged.entry.seq, logged.lsn);
      noteOnceCommitted(storage.replica, logged.entry);
      storage.#note(logged.entry);
      if (settings.replicas.ids.length === 1) storage.#ledger.commit(logged.entry.seq);
    }
    storage.commitMark = stack.use(new CommitMark(files, directory, storage.replica));
    await storage.commitMark.restore();
    // With the committed position, readers need no primary after the next start.
    stack.defer(() => storage.logId && storage.save().catch(() => undefined));
    return storage;
  }

  private constructor(settings: LogSettings, file: StateFile, wal: WriteAheadLog, state: StoredState | undefined) {
    this.#settings = settings;
    this.#file = file;
    this.wal = wal;
    this.replay = new LogReplay(state ? [state.record] : []);
    this.replica = this.replay.replicaOf(0);
    this.replica.hasStore = false;
    this.replica.committed = this.replica.confirmed = state?.committed ?? 0;
    this.cursors = new Map(state?.cursors);
    this.logId = state?.logId;
    if (state && grows(state, settings)) this.#single = { id: state.id, replicas: state.replicas, isVoter: true };
    this.#wasSingle = this.#single !== undefined || state?.isGrowing === true;
    this.isVoter = this.#single === undefined && state?.isVoter === true;
    this.mayHaveMissed = state?.mayHaveMissed === true;
    this.stage = state?.stage ?? stages.known;
    this.first = state?.first ?? { seq: 1, lsn: lsn(1) };
    this.#restoreLedger(state?.ledger);
  }

  /** The oldest position that is not trimmed. */
  get firstPosition(): number {
    return Math.max(1, positionOf(this.first.seq));
  }

  /** The ledger, as of the last committed entry. */
  get ledger(): Ledger {
    this.#ledger.commit(this.committed);
    return this.#ledger;
  }

  /**
   * Whether this was a log without replicas, and has yet to become the primary of its new ones. Until then it has no vote, and
   * neither have they before they have its entries. So no promotion can do without it.
   */
  get isGrowing(): boolean {
    if (this.isVoter) this.#wasSingle = false;
    return this.#wasSingle;
  }

  get isFull(): boolean {
    return this.wal.status().state === 'full';
  }

  /** Why the write-ahead log takes no entries for now. */
  get refusal(): EngramError | undefined {
    const { state, reason, isOutOfDescriptors } = this.wal.status();
    return state === 'full' ? new EngramError(isOutOfDescriptors ? 'overloaded' : 'disk_full', reason!) : undefined;
  }

  /** The last entry that readers may see. Only committed entries are trimmed. */
  get committed(): number {
    return Math.max(Math.min(this.replica.confirmed, this.replica.durable), this.first.seq - 1);
  }

  /** The last entry that is known to be committed. After a crash, readers see it only once a primary has confirmed it. */
  get knownCommitted(): number {
    return Math.max(this.committed, Math.min(this.replica.onceCommitted, this.replica.durable));
  }

  /** How many entries of the user follow a position, up to a durable one. Each trimmed position counts as an entry. */
  entriesBetween(after: number, last: number): number {
    const firstKept = Math.max(seqOf(after + 1), this.first.seq);
    return Math.max(0, last - after) - this.#hidden.count(firstKept, seqOf(last));
  }

  save(): Promise<void> {
    const saved = this.#file.save(() => {
      const { logId, isVoter, mayHaveMissed, stage, committed, first } = this;
      const { id, replicas } = this.#settings;
      const record = this.replica.record();
      this.dropSupersededCursors();
      const cursors = [...this.cursors];
      const ledger = this.ledger.stored();
      const content = { logId, mayHaveMissed, stage, record, committed, first, cursors, ledger };
      // Until its first promise to the others, the directory still opens without them, or with other names.
      if (this.#single && record.promised <= singleEpoch) return { ...this.#single, ...content };
      const growth = this.isGrowing && { isGrowing: true };
      return { id, replicas: replicas.ids, isVoter, ...growth, ...content };
    });
    saved.catch((error: unknown) => this.#noteFailure(error));
    return saved;
  }

  /** A replicated cursor takes the place of a local one with its name. */
  dropSupersededCursors(): void {
    for (const name of this.ledger.cursors.keys()) this.cursors.delete(name);
  }

  join({ logId, promised, isVoter }: Admission): Promise<void> {
    const { random } = this.#settings;
    this.logId = logId ?? `${random.uint32().toString(16)}-${random.uint32().toString(16)}`;
    this.isVoter = isVoter;
    this.mayHaveMissed = promised > 0;
    this.replica.promisedEpoch = promised;
    return this.save();
  }

  /** Consecutive entries have become durable. They replace any that had their numbers. */
  appended(entries: readonly LogEntry[], at: Lsn): void {
    const { seq } = entries[0]!;
    // Entries that stay for long survive garbage collections, which costs more than a first reader saves.
    const tailBytes = this.#settings.tuning.tailBytes / (this.#hasReaders ? 1 : 64);
    this.#ledger.commit(this.committed);
    this.#places.add(seq, at);
    if (this.#tail.at(-1)?.seq !== seq - 1) [this.#tail, this.#tailBytes] = [[], 0];
    if (this.#tailBytes > tailBytes) {
      let dropped = 0;
      while (this.#tailBytes > tailBytes / 2) this.#tailBytes -= weightOf(this.#tail[dropped++]!);
      this.#tail = this.#tail.slice(dropped);
    }
    for (const entry of entries) {
      this.#note(entry);
      this.#tail.push(entry);
      this.#tailBytes += weightOf(entry);
    }
  }

  /** Returns some committed entries from `seq` on, which must be committed itself. */
  async readCommitted(seq: number): Promise<readonly LogEntry[]> {
    this.#checkKept(seq);
    this.#hasReaders = true;
    const { committed } = this;
    const tailSeq = this.#tail[0]?.seq ?? Infinity;
    if (seq >= tailSeq) return this.#tail.slice(seq - tailSeq, committed + 1 - tailSeq);
    const { entries } = await this.read(this.#places.lsnOf(seq)!, Infinity).catch((error: unknown) => {
      this.#checkKept(seq);
      throw withOwnHint(error);
    });
    this.#checkKept(seq);
    assert(entries[0]?.entry.seq === seq, 'a committed entry is at its place', { seq });
    return entries
      .filter(({ lsn: at, entry }) => entry.seq <= committed && this.#places.lsnOf(entry.seq) === at)
      .map(({ entry }) => entry);
  }

  /** Reads about a megabyte, diverged entries included. No file stays open. */
  async read(from: Lsn, entriesMax: number): Promise<{ entries: LoggedEntry[]; next: Lsn; end: boolean }> {
    const entries: LoggedEntry[] = [];
    let next = lsn(Math.max(from, this.wal.status().firstLsn));
    let bytes = 0;
    try {
      for await (const read of this.wal.read(next)) {
        if (entries.length >= entriesMax || bytes >= readBytesMax) return { entries, next, end: false };
        entries.push(read);
        bytes += weightOf(read.entry);
        next = plus(read.lsn, 1);
      }
    } catch (error) {
      this.#noteFailure(error);
      throw error;
    }
    return { entries, next, end: true };
  }

  /** What a replica gets in place of the trimmed entries. */
  snapshot(): Uint8Array {
    return Buffer.from(JSON.stringify(this.ledger.stored()));
  }

  mergeSnapshot(bytes: Uint8Array): void {
    this.#restoreLedger(JSON.parse(Buffer.from(bytes).toString()) as StoredLedger);
  }

  /** A snapshot has moved the replica past entries that the primary had trimmed. */
  skipped(): void {
    this.mayHaveMissed = true;
    this.first = { seq: this.replica.durable + 1, lsn: this.wal.status().nextLsn };
    this.#restoreLedger(undefined);
  }

  /** Drops the entries up to `seq`, which must be committed. */
  async trim(seq: number): Promise<void> {
    if (seq >= this.first.seq) {
      this.first = { seq: seq + 1, lsn: plus(this.#places.lsnOf(seq)!, 1) };
      this.replica.logIndex.startAt(this.first.seq, this.first.lsn);
      this.#hidden.dropBefore(this.first.seq);
    }
    const needed = Math.min(this.first.lsn, this.replica.diverged.lsn ?? Infinity);
    await this.save();
    await this.wal.checkpoint(lsn(Math.max(0, needed - 1)));
    // After the deletion, which may have to make room for a new segment.
    const { bytes, firstLsn, nextLsn } = this.wal.status();
    const liveBytes = (bytes * (nextLsn - needed)) / Math.max(1, nextLsn - firstLsn);
    if (await this.wal.rollIfLong(liveBytes)) await this.wal.checkpoint(lsn(0));
  }

  #noteFailure(error: unknown): void {
    if (isDescriptorShortage(error)) this.onDescriptorShortage(error);
  }

  /** Without a stored ledger, the log has no control records. */
  #restoreLedger(stored: StoredLedger | undefined): void {
    const applied = this.first.seq - 1;
    this.#ledger.restore(stored ?? { applied, lastEntry: positionOf(applied), trimmed: 0, cursors: [] });
  }

  #note(entry: LogEntry): void {
    const isPlain = !isControl(entry.payload) && kindOf(entry.payload) === 'entry';
    const content = isPlain ? undefined : decodeEntry(entry);
    if (content === undefined || content.kind === 'entries') {
      // A list takes the places of its fillers.
      this.#hidden.showFrom(content?.entries[0]!.seq ?? entry.seq);
      return this.#ledger.noteEntry(entry.seq);
    }
    this.#hidden.hide(entry.seq);
    // A record that was moved to another position is out of date.
    const isRecord = content.kind === 'control' && !isControl(entry.payload);
    const record = isRecord ? (JSON.parse(Buffer.from(content.bytes).toString()) as LedgerRecord) : undefined;
    this.#ledger.noteHidden(entry.seq, record);
  }

  #checkKept(seq: number): void {
    if (seq >= this.first.seq) return;
    const first = positionOf(this.first.seq);
    throw new EngramError('invalid_argument', `entry ${positionOf(seq)} was trimmed; the oldest entry is ${first}`, {
      hint: 'Go on at details.first, or start again from fetchSnapshot(). A replicated cursor keeps the entries after it.',
      details: { first },
    });
  }
}

function grows(state: StoredState, { replicas }: LogSettings): boolean {
  return state.replicas.length === 1 && replicas.ids.length > 1;
}

function checkOwner(state: StoredState, { id, replicas, directory }: LogSettings): void {
  const named = (ids: readonly string[]): string => (ids.length > 1 ? ids.join(', ') : 'none');
  if (state.replicas.join() !== replicas.ids.join())
    throw new OptionsError(
      'peers',
      `names ${named(replicas.ids)}, but the log in ${directory} was created with ${named(state.replicas)}; only addresses can change`,
    );
  if (state.id !== id) throw new OptionsError('name', `is ${id}, but ${directory} belongs to replica ${state.id}`);
}
