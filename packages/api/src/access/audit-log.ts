/**
 * A record of who administered a node and who was refused, which shows when it was changed afterwards. Each entry
 * contains a hash of itself and of the entry before, so that none can be removed or rewritten unnoticed. The latest hash is
 * also kept by the cluster, so that the end cannot be cut off either.
 */
import { createHash } from 'node:crypto';
import { mkdir, readdir, readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { EngramError } from '@engram/kernel';
import { textStart } from '@engram/kernel/internal/core';
import {
  guardedFiles,
  guardOfDirectory,
  isDiskFull,
  removePath,
  type DirectoryGuard,
  nextTurn,
} from '@engram/kernel/internal/node';
import type { LogFile } from '@engram/replication';
import { createWhole, nodeFileSystem, writeFully } from '@engram/replication/internal/node';
import type { Permission } from '@engram/contract/roles';

/** One action of a client. It never contains memories, cues or secrets. */
export interface AuditAction {
  /** Id and name of the key. `-` for a request without one. */
  readonly key: string;
  readonly name?: string;
  /** What was asked for, such as `createKey`. */
  readonly what: string;
  /** The path of the request, which names what is concerned. */
  readonly path?: string;
  readonly space?: string;
  /** `begun`, `done`, or the code of the error. */
  readonly result: string;
  readonly request?: string;
  /** How many refusals before this one were left out, because there were too many. */
  readonly left_out?: number;
}

/** An action as it is recorded. */
export interface AuditEntry extends AuditAction {
  readonly seq: number;
  readonly at: string;
  /** Hash of this entry and of the hash before. */
  readonly chain: string;
}

/** An entry, which stands for all before it. */
export interface AuditHead {
  readonly seq: number;
  readonly chain: string;
}

/** What somebody else remembers of a record. */
export interface AuditMark extends AuditHead {
  /** Number of the first entry that is kept. Older ones were removed for their age. */
  readonly first: number;
}

/** What reading the whole record has found. */
export interface AuditReport {
  readonly entries: number;
  /** The last of them, at most `latestMax`. */
  readonly latest: readonly AuditEntry[];
  readonly head: AuditHead;
  /** What is wrong, as a sentence. Undefined when nothing is. */
  readonly problem: string | undefined;
}

/** The most entries that a report contains. */
export const latestMax = 1_000;
const fileBytesMax = 16 * 1024 * 1024;
const filesMax = 16;
/**
 * How many refusals are written in a minute, in all and of one key, because a client can cause any number of them. So they take
 * weeks to push older entries out. Each kind has its own count, so that a flood of one hides none of another.
 */
const refusalsPerMinute = {
  authentication: { all: 20, ofKey: 5 },
  memories: { all: 20, ofKey: 5 },
  administration: { all: 40, ofKey: 20 },
} as const;
const administrative: ReadonlySet<Permission> = new Set(['manage', 'operate', 'keys']);
/** The most actions that wait for the disk. */
const waitingMax = 1_000;
/** A path or a name that a client has chosen is shortened to so many characters. */
const textMax = 200;
/** After so many entries, a check lets other work run. */
const entriesAtOnce = 2_000;
const fileName = /^audit-(\d{12})\.log$/;
const start: AuditHead = { seq: 0, chain: '' };

export class AuditLog {
  readonly #directory: string;
  readonly #guard: DirectoryGuard | undefined;
  readonly #wallClockMs: () => number;
  readonly #makeRoom: (() => Promise<void>) | undefined;
  #head = start;
  #file: LogFile | undefined;
  #bytes = 0;
  /** Entries that are not durable yet, each with the head before it. */
  #waiting: { readonly before: AuditHead; readonly line: string }[] = [];
  /** Settles when what waits now is durable. */
  #writing: Promise<void> | undefined;
  #minute = 0;
  /** The keys of the refusals that were written in this minute, by kind. */
  #refusals: Partial<Record<keyof typeof refusalsPerMinute, string[]>> = {};
  /** Number of the first entry that is kept, once this process has removed older ones. */
  #removedBefore: number | undefined;
  #first = 1;
  #leftOut = 0;

  private constructor(directory: string, wallClockMs: () => number, makeRoom?: () => Promise<void>) {
    this.#makeRoom = makeRoom;
    this.#directory = directory;
    this.#guard = guardOfDirectory(dirname(directory));
    this.#wallClockMs = wallClockMs;
  }

  /**
   * Continues the record in a directory, which is created if it is missing.
   *
   * @param makeRoom Called when the disk is full, because the deletions and purges that free it are recorded first.
   */
  static async open(directory: string, wallClockMs: () => number, makeRoom?: () => Promise<void>): Promise<AuditLog> {
    await mkdir(directory, { recursive: true, mode: 0o700 });
    const log = new AuditLog(directory, wallClockMs, makeRoom);
    const files = await filesIn(directory);
    const last = files.at(-1);
    if (last === undefined) return log;
    log.#first = firstIn(files[0]!);
    const path = join(directory, last);
    const text = await readFile(path, 'utf8');
    const entry = [...entriesIn(text)].findLast((each) => each !== undefined);
    log.#head = entry ? headOf(entry) : (followsIn(text) ?? start);
    // An entry that a crash has cut in half was never confirmed.
    log.#bytes = Buffer.byteLength(text.slice(0, text.lastIndexOf('\n') + 1));
    log.#file = await nodeFileSystem.openForWriting(path);
    await log.#file.truncate(log.#bytes);
    return log;
  }

  /** What others should remember. */
  get mark(): AuditMark {
    return { ...this.#head, first: this.#first };
  }

  /** Records an action. Resolves once that is durable. @throws EngramError `disk_full`, `overloaded` */
  async record(action: AuditAction): Promise<void> {
    if (this.#waiting.length >= waitingMax)
      throw new EngramError('overloaded', `${waitingMax} audit log entries are already waiting for the disk.`);
    const seq = this.#head.seq + 1;
    const { path } = action;
    const shortened = path !== undefined && path.length > textMax && { path: `${textStart(path, textMax)}…` };
    const entry = { seq, at: new Date(this.#wallClockMs()).toISOString(), ...action, ...shortened };
    const before = this.#head;
    const chain = chainOf(before.chain, entry);
    this.#head = { seq, chain };
    this.#waiting.push({ before, line: `${JSON.stringify({ ...entry, chain })}\n` });
    try {
      await (this.#writing ??= this.#write()).catch(async (error: unknown) => {
        if (!isDiskFull(error) || this.#makeRoom === undefined) throw error;
        await this.#makeRoom();
        await (this.#writing ??= this.#write());
      });
    } catch (cause) {
      throw new EngramError(
        'disk_full',
        'The audit log cannot be written, so this node refuses administrative requests.',
        {
          hint: `Free space on the disk of ${this.#directory}, or check that disk for errors. Reads and writes of memories continue.`,
          cause,
        },
      );
    }
  }

  /** Records how an action has ended. Nobody waits for it. */
  follow(action: AuditAction): void {
    this.record(action).catch(() => undefined);
  }

  /**
   * Records a refusal. Nobody waits for it, and of very many only some are written.
   *
   * @param lacking Undefined if the request had no valid key.
   */
  refused(action: AuditAction, lacking?: Permission): void {
    const minute = Math.floor(this.#wallClockMs() / 60_000);
    if (minute !== this.#minute) [this.#minute, this.#refusals] = [minute, {}];
    const kind = lacking === undefined ? 'authentication' : administrative.has(lacking) ? 'administration' : 'memories';
    const keys = (this.#refusals[kind] ??= []);
    const { all, ofKey } = refusalsPerMinute[kind];
    if (keys.length >= all || keys.filter((key) => key === action.key).length >= ofKey) {
      this.#leftOut += 1;
      return;
    }
    keys.push(action.key);
    const leftOut = this.#leftOut;
    this.#leftOut = 0;
    this.follow({ ...action, ...(leftOut > 0 && { left_out: leftOut }) });
  }

  /** Reads the whole record, and compares it with what this node and others remember. */
  async verify(known: readonly AuditMark[] = []): Promise<AuditReport> {
    const { mark } = this;
    await this.#writing;
    // What this process has removed for its age is not missing.
    const first = this.#removedBefore ?? Math.min(mark.first, ...known.map((each) => each.first));
    return verifyAudit(
      this.#directory,
      [...known, mark].map((each) => ({ ...each, first })),
    );
  }

  /** Resolves when everything is on the disk, as far as that is possible. */
  async close(): Promise<void> {
    await this.#writing?.catch(() => undefined);
    await this.#file?.close();
    this.#file = undefined;
  }

  /** Writes what waits, and what comes meanwhile. After a failure the same lines are written with the next ones. */
  async #write(): Promise<void> {
    try {
      // What is recorded in the same turn is written together.
      await Promise.resolve();
      while (this.#waiting.length > 0) {
        const count = this.#waiting.length;
        const file = await this.#open(this.#waiting[0]!.before);
        const text = Buffer.from(
          this.#waiting
            .slice(0, count)
            .map(({ line }) => line)
            .join(''),
        );
        this.#guard?.check();
        await writeFully(file, text, this.#bytes);
        await file.dataSync();
        this.#bytes += text.byteLength;
        this.#waiting.splice(0, count);
      }
    } finally {
      this.#writing = undefined;
    }
  }

  /** Each file begins with the head before it, because older files are removed. */
  async #open(before: AuditHead): Promise<LogFile> {
    if (this.#file !== undefined && this.#bytes < fileBytesMax) return this.#file;
    await this.#file?.close();
    const path = join(this.#directory, `audit-${String(before.seq + 1).padStart(12, '0')}.log`);
    const first = Buffer.from(`${JSON.stringify({ follows: before })}\n`);
    await createWhole(guardedFiles(nodeFileSystem, this.#guard), this.#directory, path, first);
    this.#file = await nodeFileSystem.openForWriting(path);
    this.#bytes = first.byteLength;
    const files = await filesIn(this.#directory);
    const old = files.slice(0, -filesMax);
    for (const name of old) await removePath(join(this.#directory, name), { force: true });
    if (old.length > 0) this.#removedBefore = this.#first = firstIn(files.at(-filesMax)!);
    return this.#file;
  }
}

/**
 * Reads the whole record.
 *
 * @param known Entries that others remember, such as the cluster.
 */
export async function verifyAudit(directory: string, known: readonly AuditMark[] = []): Promise<AuditReport> {
  let head: AuditHead | undefined;
  let entries = 0;
  let latest: AuditEntry[] = [];
  let problem: string | undefined;
  for (const name of await filesIn(directory)) {
    const text = await readFile(join(directory, name), 'utf8');
    const follows = followsIn(text);
    if (head === undefined && known.some(({ first }) => first < (follows?.seq ?? 0) + 1))
      problem ??= `The beginning is missing: the first entry here is ${(follows?.seq ?? 0) + 1}, and an earlier one was kept.`;
    head ??= follows;
    if (follows === undefined || follows.seq !== head?.seq || follows.chain !== head.chain)
      problem ??= `The beginning of ${name} was changed, or a file before it is missing.`;
    for (const entry of entriesIn(text)) {
      // A line that cannot be read is missing in the count.
      if (entry === undefined) continue;
      const { chain, ...rest } = entry;
      const next = (head?.seq ?? 0) + 1;
      if (entry.seq !== next) problem ??= `Entry ${next} is missing, or cannot be read.`;
      else if (chain !== chainOf(head?.chain ?? '', rest)) problem ??= `Entry ${next} was changed.`;
      head = headOf(entry);
      entries += 1;
      latest.push(entry);
      if (latest.length === 2 * latestMax) latest = latest.slice(-latestMax);
      if (entries % entriesAtOnce === 0) await nextTurn();
      if (known.some(({ seq, chain: theirs }) => seq === entry.seq && theirs !== chain))
        problem ??= `Entry ${entry.seq} is not the one that was recorded.`;
    }
  }
  head ??= start;
  const recorded = Math.max(0, ...known.map(({ seq }) => seq));
  if (recorded > head.seq)
    problem ??= `The end is missing: entry ${recorded} was recorded, and the last one here is ${head.seq}.`;
  return { entries, latest: latest.slice(-latestMax), head, problem };
}

/** The head that a file follows. Undefined when its first line cannot be read. */
function followsIn(text: string): AuditHead | undefined {
  const first = parse(text.slice(0, text.indexOf('\n'))) as { readonly follows?: Partial<AuditHead> } | undefined;
  const { seq, chain } = first?.follows ?? {};
  return typeof seq === 'number' && typeof chain === 'string' ? { seq, chain } : undefined;
}

/** The lines after the first. Undefined for one that cannot be read. */
function* entriesIn(text: string): Generator<AuditEntry | undefined> {
  for (const line of text.split('\n').slice(1)) if (line !== '') yield parse(line) as AuditEntry | undefined;
}

function parse(line: string): unknown {
  try {
    return JSON.parse(line);
  } catch {
    return undefined;
  }
}

/** The number of the first entry of a file. */
function firstIn(name: string): number {
  return Number(fileName.exec(name)![1]);
}

/** Oldest first. */
async function filesIn(directory: string): Promise<readonly string[]> {
  const names = await readdir(directory).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return [];
    throw error;
  });
  return names.filter((name) => fileName.test(name)).sort();
}

function headOf({ seq, chain }: AuditEntry): AuditHead {
  return { seq, chain };
}

function chainOf(before: string, entry: Omit<AuditEntry, 'chain'>): string {
  return createHash('sha256').update(before).update(JSON.stringify(entry)).digest('hex');
}
