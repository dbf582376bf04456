import { dirname, join } from 'node:path';
import { after, EngramError, nowMs, OptionsError } from '@engram/kernel';
import { describeValue } from '@engram/kernel/internal/core';
import {
  descriptorsHint,
  guardOfLock,
  isDiskFull,
  isOutOfDescriptors,
  type AppendedFile,
  type HostParts,
  type MapDisk,
} from '@engram/kernel/internal/node';
import { creationsTree, nameOf, type Change } from '../core/map-trees.js';
import { systemDisk } from './map-disk.js';
import type { FileContent, Unsaved } from './map-file-content.js';
import { endOfWrite, headerOf, type Format } from './map-file-format.js';

type MapHost = HostParts & { readonly mapDisk?: MapDisk };

/** The file is rewritten when it has grown to twice its size, and by this much. */
const growthBytesMin = 256 * 1024;
/** A file of format 3 is also rewritten when so many of its records were dropped, and they are a quarter of its lines. */
const droppedMin = 1_024;
/** While more than this waits for a slow disk, further changes are saved as whole records. */
const deltasLengthMax = 16 * 1024 * 1024;
/** Characters that one turn encodes. */
const chunkLength = 64 * 1024;
/** Each write after a failure is of the whole map. So after a failed one, the next waits this many times as long as it took. */
const pauseFactor = 9;
const pauseMsMax = 5_000;

/** Keeps the records of a map in one file. Changes that arrive during a write share the next one, and its `fsync`. */
export class MapFile {
  /** Called when a write fails. The next change, or `saved`, tries again. */
  onFailure: (error: EngramError) => void = () => undefined;
  readonly #host: MapHost;
  readonly #disk: MapDisk;
  readonly #path: string;
  readonly #name: string;
  readonly #content: FileContent;
  readonly #unlock: () => Promise<void>;
  /** Undefined if the end of the file is unknown, so that the next write must replace it. */
  #file: AppendedFile | undefined;
  #bytes = 0;
  #rewriteAtBytes = 0;
  #lines = 0;
  #dropped = 0;
  #unsaved = new Map<string, Unsaved>();
  #deltasLength = 0;
  #format: Format = 1;
  /** The actor's last line in the file. */
  #savedActor = '';
  /** The latest write, which may be over. */
  #last: Promise<void> = Promise.resolve();
  #isWriteQueued = false;
  #isClosed = false;
  #pausedUntilMs = -Infinity;

  private constructor(path: string, name: string, content: FileContent, unlock: () => Promise<void>, host: MapHost) {
    this.#host = host;
    this.#disk = host.mapDisk ?? systemDisk;
    this.#path = path;
    this.#name = name;
    this.#content = content;
    this.#unlock = unlock;
  }

  /** Reads the file of a map into `content`, or creates it. */
  static async open(directory: string, name: string, content: FileContent, host: MapHost): Promise<MapFile> {
    if (typeof directory !== 'string' || directory === '')
      throw new OptionsError('directory', `must be a path, not ${describeValue(directory)}`);
    const disk = host.mapDisk ?? systemDisk;
    const path = join(disk.resolve(directory), `${encodeURIComponent(name)}.map`);
    let unlock: (() => Promise<void>) | undefined;
    try {
      await disk.createDirectory(dirname(path));
      unlock = await disk.lock(path);
      const file = new MapFile(path, name, content, unlock, host);
      await file.#load();
      await file.#rewrite();
      return file;
    } catch (error) {
      await unlock?.();
      if (error instanceof EngramError) throw error;
      throw failure('invalid_options', `Cannot keep the map in ${path}`, error);
    }
  }

  get hasActor(): boolean {
    return this.#content.hasActor();
  }

  changed(changes: readonly Change[]): void {
    const saved = changes.filter(({ tree }) => this.#content.isSaved(tree));
    // Without any change, the actor has something new.
    if (saved.length === 0 && changes.length > 0) return;
    for (const { tree, key, delta, isDropped } of saved) {
      const name = nameOf({ tree, key });
      const earlier = this.#unsaved.get(name);
      // A write may be cut off, so a delete goes after the creation that has taken over its value.
      if (isDropped || tree !== creationsTree) this.#unsaved.delete(name);
      if (isDropped) {
        this.#dropped += 1;
        continue;
      }
      const deltas =
        delta === undefined || this.#deltasLength > deltasLengthMax ? undefined : earlier ? earlier.deltas : [];
      if (deltas) {
        deltas.push(delta!);
        this.#deltasLength += delta!.length;
      }
      this.#unsaved.set(name, { tree, key, deltas });
    }
    this.#queueWrite();
  }

  /** Resolves when all changes so far are on the disk. */
  saved(): Promise<void> {
    if (this.#file === undefined && !this.#isClosed) this.#queueWrite();
    return this.#last;
  }

  async close(): Promise<void> {
    const saved = this.saved();
    this.#isClosed = true;
    try {
      await saved;
    } finally {
      await this.#file?.close();
      await this.#unlock();
    }
  }

  get #isWasteful(): boolean {
    if (this.#bytes > this.#rewriteAtBytes) return true;
    return this.#format === 3 && this.#dropped > Math.max(droppedMin, this.#lines / 4);
  }

  async #load(): Promise<void> {
    const path = this.#path;
    const bytes = await this.#disk.read(path).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOENT') throw error;
    });
    if (!bytes) return;
    const misfit = (key: string, cause: unknown): EngramError =>
      failure('invalid_options', `The value of ${key} in ${path} does not fit the type of the map`, cause);
    await this.#content.load({ bytes, name: this.#name, path, misfit });
  }

  #queueWrite(): void {
    if (this.#isWriteQueued) return;
    this.#isWriteQueued = true;
    const write = (): Promise<void> => this.#write();
    this.#last = this.#last.then(write, write);
    this.#last.catch((error: EngramError) => this.onFailure(error));
  }

  async #write(): Promise<void> {
    const { clock } = this.#host;
    const pauseMs = this.#isClosed ? 0 : this.#pausedUntilMs - nowMs(clock);
    await (pauseMs > 0 ? new Promise<void>((resolve) => after(clock, pauseMs, resolve)) : this.#host.nextTurn());
    const startMs = nowMs(clock);
    const [file, changed] = [this.#file, this.#unsaved];
    this.#unsaved = new Map();
    this.#deltasLength = 0;
    this.#isWriteQueued = false;
    try {
      const isOutdated = this.#content.format() > this.#format;
      if (file === undefined || isOutdated || this.#isWasteful) return await this.#rewrite();
      const actor = this.#content.actorLine();
      this.#bytes += await this.#append(
        file,
        actor === this.#savedActor ? '' : actor,
        this.#content.linesOf(changed.values(), this.#format),
      );
      guardOfLock(this.#unlock)?.check(this.#path);
      this.#savedActor = actor;
    } catch (error) {
      await this.#file?.close().catch(() => undefined);
      this.#file = undefined;
      const endMs = nowMs(clock);
      if (file === undefined) this.#pausedUntilMs = endMs + Math.min(pauseFactor * (endMs - startMs), pauseMsMax);
      throw failure('unavailable', `Cannot write ${this.#path}`, error);
    }
  }

  async #rewrite(): Promise<void> {
    const format = this.#content.format();
    const actor = this.#content.actorLine();
    this.#lines = 0;
    this.#dropped = 0;
    const temporary = `${this.#path}.new`;
    const guard = guardOfLock(this.#unlock);
    guard?.check();
    const file = await this.#disk.open(temporary, 'w');
    if (guard) await guard.share(temporary);
    try {
      this.#bytes = await this.#append(file, headerOf(this.#name, format) + actor, this.#content.allLines()).finally(
        () => file.close(),
      );
    } catch (error) {
      guard?.check();
      await this.#disk.remove(temporary);
      throw error;
    }
    // Records that came meanwhile may not fit the header.
    if (this.#content.format() > format) return this.#rewrite();
    // Windows does not replace a file that is open.
    await this.#file?.close();
    guard?.check();
    await this.#disk.replace(temporary, this.#path);
    await this.#disk.syncDirectory(dirname(this.#path));
    guard?.check();
    this.#file = await this.#disk.open(this.#path, 'a');
    this.#format = format;
    this.#savedActor = actor;
    this.#rewriteAtBytes = 2 * this.#bytes + growthBytesMin;
  }

  /** Returns the number of bytes, when they are on the disk. */
  async #append(file: AppendedFile, start: string, lines: Iterable<string>): Promise<number> {
    let [chunk, bytes] = [start, 0];
    const writeChunk = async (): Promise<void> => {
      bytes += Buffer.byteLength(chunk);
      await file.appendFile(chunk);
      chunk = '';
    };
    for (const line of lines) {
      chunk += line;
      this.#lines += 1;
      if (chunk.length >= chunkLength) await writeChunk();
    }
    chunk += endOfWrite;
    await writeChunk();
    await file.datasync();
    return bytes;
  }
}

function failure(code: 'invalid_options' | 'unavailable', what: string, cause: unknown): EngramError {
  if (isOutOfDescriptors(cause))
    return new EngramError('overloaded', `${what}: ${(cause as Error).message}`, { cause, hint: descriptorsHint });
  return new EngramError(isDiskFull(cause) ? 'disk_full' : code, `${what}: ${(cause as Error).message}`, {
    cause,
    hint: 'Check the option directory, and the disk that it is on.',
  });
}
