import { createHash, type Hash } from 'node:crypto';
import { open, type FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import { formatOfChunk } from '@engram/engine/internal/node';
import { syncFile } from '@engram/kernel/internal/node';
import { frameOf } from './frames.js';
import type { BackupPart } from './manifest.js';

interface OpenPart {
  readonly name: string;
  readonly file: FileHandle;
  readonly hash: Hash;
  bytes: number;
}

/** Writes the chunks of a backup into numbered files, and remembers their checksums. */
export class PartWriter {
  readonly #directory: string;
  readonly #partBytesMax: number;
  readonly #parts: BackupPart[] = [];
  #open: OpenPart | undefined;
  #bytes = 0;
  #format = 1;

  /** @param partBytesMax The size after which a new file begins. An interrupted transfer repeats one file at most. */
  constructor(directory: string, partBytesMax = 64 * 2 ** 20) {
    this.#directory = directory;
    this.#partBytesMax = partBytesMax;
  }

  /** Bytes written so far. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The newest format of what was written. A release that does not read it cannot restore the backup. */
  get format(): number {
    return this.#format;
  }

  async write(chunk: Uint8Array): Promise<void> {
    this.#format = Math.max(this.#format, formatOfChunk(chunk));
    if (this.#open && this.#open.bytes >= this.#partBytesMax) await this.#closePart();
    const part = (this.#open ??= await this.#openPart());
    const frame = frameOf(chunk);
    await part.file.appendFile(frame);
    part.hash.update(frame);
    part.bytes += frame.length;
    this.#bytes += frame.length;
  }

  /** Resolves when everything is on disk. */
  async finish(): Promise<readonly BackupPart[]> {
    await this.#closePart();
    return this.#parts;
  }

  /** Closes the file in progress. The backup is useless then. */
  async abandon(): Promise<void> {
    await this.#open?.file.close().catch(() => undefined);
    this.#open = undefined;
  }

  async #openPart(): Promise<OpenPart> {
    const name = `part-${String(this.#parts.length + 1).padStart(6, '0')}`;
    return { name, file: await open(join(this.#directory, name), 'wx', 0o600), hash: createHash('sha256'), bytes: 0 };
  }

  async #closePart(): Promise<void> {
    if (this.#open === undefined) return;
    const { name, file, hash, bytes } = this.#open;
    await syncFile(file);
    await file.close();
    this.#open = undefined;
    this.#parts.push({ name, bytes, sha256: hash.digest('hex') });
  }
}
