/** The commit log of a node that runs alone: writes are durable in its own log only. */
import { EngramError } from '@engram/kernel';
import type { FinalizedFormat, SingleNodeFormat } from '@engram/cluster/internal/membership';
import { PartitionSequences } from './partition-sequences.js';
import { appliedEntry } from './replay.js';
import type { AckLevel, Durability } from './engine-types.js';
import type { CommitLog, CommitLogContext, LogWrite } from './commit-log.js';

/** The primary of a node that runs alone never changes. In a cluster, each failover opens a higher epoch. */
const FIRST_EPOCH = 1;

export class LocalCommitLog implements CommitLog {
  readonly defaultLevel = 'local';
  readonly isReplicated = false;
  readonly #parts: CommitLogContext;
  /** The last append. The log answers in order. */
  #appending: Promise<unknown> | undefined;
  readonly #sequences: PartitionSequences;
  readonly #format: SingleNodeFormat | undefined;

  constructor(parts: CommitLogContext, format?: SingleNodeFormat) {
    this.#format = format;
    this.#parts = parts;
    this.#sequences = new PartitionSequences(parts.state.storage.positions());
  }

  checkLevel(level: AckLevel): void {
    if (level === 'local') return;
    throw new EngramError('runs_alone', `ack=${level} needs replicas on other nodes, and this node runs alone.`, {
      hint: 'Use ack=local, or omit it: the response then names the level that was reached.',
      details: { field: 'ack' },
    });
  }

  checkWritable(): void {}

  async write(writes: readonly LogWrite[], level: AckLevel): Promise<Durability> {
    const { nodeId, log, state } = this.#parts;
    state.admit(writes);
    const entries = this.#sequences.number(
      writes.map(({ partition, hlc, payload }) => ({ partition, epoch: FIRST_EPOCH, hlc, origin: nodeId, payload })),
    );
    const appending = log.append(entries).catch((error: unknown) => {
      this.#sequences.refused(entries);
      throw error;
    });
    this.#appending = appending;
    const { first } = await appending;
    this.#sequences.accepted(entries);
    state.applyOperations(
      entries.map((entry, index) => appliedEntry(first + index, entry, writes[index]!.operation, entry.payload)),
    );
    return reached(level);
  }

  async confirm(_partition: number, level: AckLevel): Promise<Durability> {
    await this.#appending?.catch(() => undefined);
    return reached(level);
  }

  mayWrite(format: number): boolean {
    return this.#format?.mayWrite(format) ?? format === 1;
  }

  async finalizeUpgrade(): Promise<FinalizedFormat> {
    return (await this.#format?.finalize()) ?? { changed: false, format: 1 };
  }

  retainFrom(): undefined {
    return undefined;
  }

  trimmed(): void {}

  async close(): Promise<void> {}
}

function reached(requested: AckLevel): Durability {
  return { requested, reached: 'local', copies: 1 };
}
