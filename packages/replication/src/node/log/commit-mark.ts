import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import type { Position } from '../../core/index.js';
import type { PartitionReplica } from '../../core/shipping/partition-replica.js';
import { createWhole, ignoreMissing, withFile, writeFully, type LogFileSystem } from '../file-system.js';
import { attempt } from '../log-directory.js';
import type { Changes } from './changes.js';

const pauseMs = 50;
const offsets = { epoch: 0, seq: 8, checksum: 16, end: 20 } as const;

/**
 * The file `committed`, which tells a restarted replica that its last entries were acknowledged, so that it rescues them if the
 * others have lost them. While the log is busy, later entries tell that, so the file is written only in a pause.
 */
export class CommitMark {
  readonly #files: LogFileSystem;
  readonly #directory: string;
  readonly #path: string;
  readonly #replica: PartitionReplica;
  #writing: Promise<void> | undefined;

  constructor(files: LogFileSystem, directory: string, replica: PartitionReplica) {
    this.#files = files;
    this.#directory = directory;
    this.#path = join(directory, 'committed');
    this.#replica = replica;
  }

  /** Must be called after the replay. A write that a power cut has torn marks nothing. */
  async restore(): Promise<void> {
    const replica = this.#replica;
    const bytes = await attempt(`reading ${this.#path}`, this.#files.readWhole(this.#path).catch(ignoreMissing));
    const mark = bytes && decode(Buffer.from(bytes));
    if (mark && replica.lineage.has(mark)) replica.onceCommitted = Math.max(replica.onceCommitted, mark.seq);
  }

  /** Runs until the changes end. */
  async keep(changes: Changes): Promise<void> {
    const replica = this.#replica;
    const committed = (): number => Math.min(replica.confirmed, replica.durable);
    while (await changes.until(() => committed() > replica.onceCommitted)) {
      const { durable } = replica;
      await changes.sleep(pauseMs);
      if (changes.ended) return;
      if (replica.durable !== durable) continue;
      const seq = committed();
      replica.onceCommitted = seq;
      // After a failure, such as a full disk, the next commit tries again.
      this.#writing = this.#write({ epoch: replica.lineage.epochAt(seq), seq }).catch(() => undefined);
      await this.#writing;
    }
  }

  async close(): Promise<void> {
    await this.#writing;
  }

  async #write(mark: Position): Promise<void> {
    const bytes = encode(mark);
    const existing = await this.#files.openForWriting(this.#path).catch(ignoreMissing);
    if (!existing) return createWhole(this.#files, this.#directory, this.#path, bytes);
    await withFile(existing, async (file) => {
      await writeFully(file, bytes, 0);
      await file.dataSync();
    });
  }
}

function encode({ epoch, seq }: Position): Buffer {
  const bytes = Buffer.alloc(offsets.end);
  bytes.writeDoubleLE(epoch, offsets.epoch);
  bytes.writeDoubleLE(seq, offsets.seq);
  bytes.writeUInt32LE(crc32(bytes.subarray(0, offsets.checksum)), offsets.checksum);
  return bytes;
}

function decode(bytes: Buffer): Position | undefined {
  if (bytes.length !== offsets.end) return undefined;
  if (bytes.readUInt32LE(offsets.checksum) !== crc32(bytes.subarray(0, offsets.checksum))) return undefined;
  return { epoch: bytes.readDoubleLE(offsets.epoch), seq: bytes.readDoubleLE(offsets.seq) };
}
