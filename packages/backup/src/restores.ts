/** Restores a backup into a cluster that is empty. The parts come from the client, which may read them anywhere. */
import { EngramError, type NodeId } from '@engram/kernel';
import type { Operation, SpaceSummary } from '@engram/memory';
import { spaceOfOperation } from '@engram/memory/internal/node';
import { encodeChunk, operationsOfChunk, type SpaceList } from '@engram/engine/internal/node';
import type { BackupNodes } from './backup-nodes.js';
import { framesOf } from './frames.js';
import { lowered, type Copies, type LoweredPolicy } from './lowered-policy.js';
import { isBackupId } from './manifest.js';
import type { RestoreRecord, RestoreState } from './restore-record.js';

/** What a restore writes to. */
export interface RestoresOptions {
  readonly nodes: BackupNodes;
  readonly record: RestoreRecord;
  /** Undefined for a node that runs alone. */
  readonly copies?: () => Copies | undefined;
  readonly partitionOf: (space: SpaceSummary['space']) => number;
}

export class Restores {
  readonly #options: RestoresOptions;

  constructor(options: RestoresOptions) {
    this.#options = options;
  }

  /** The restore in progress, or the last one. */
  state(): Promise<RestoreState | undefined> {
    return this.#options.record.read();
  }

  /**
   * Begins a restore, or continues it.
   *
   * @param listSpaces Lists the spaces of the whole cluster.
   * @throws EngramError `precondition_failed` if the cluster has data, or another restore has begun
   */
  async begin(
    backup: string,
    to: string | undefined,
    listSpaces: () => SpaceList | Promise<SpaceList>,
  ): Promise<RestoreState> {
    if (!isBackupId(backup))
      throw new EngramError('invalid_argument', `${JSON.stringify(backup)} is not the id of a backup.`);
    const before = await this.state();
    if (before?.isDone === false) {
      if (before.backup === backup && before.to === to) return before;
      throw new EngramError(
        'precondition_failed',
        `The restore of backup ${before.backup}${before.to === undefined ? '' : ` to ${before.to}`} has begun and is not finished.`,
        { hint: `Restore that backup again to finish it. ${howToAbandon(before)}` },
      );
    }
    const { spaces, missing } = await listSpaces();
    if (missing.length > 0)
      throw new EngramError(
        'unavailable',
        `Not all partitions can be read, so they may have data: ${missing[0]!.reason}.`,
      );
    const filled = spaces.filter(hasData);
    if (filled.length > 0) throw notEmpty(filled, before);
    await this.#checkNothingDeleted();
    const state = { backup, ...(to !== undefined && { to }), partsDone: 0, isDone: false };
    await this.#options.record.change(before, state);
    return state;
  }

  /** A node that has deleted a space drops all that was written to it before, and so what a backup has of it. */
  async #checkNothingDeleted(): Promise<void> {
    const { nodes } = this.#options;
    for (const node of nodes.reachable()) {
      const { space } = await nodes.ask(node, 'RestoreDeletedSpace', {});
      if (space !== undefined)
        throw new EngramError(
          'precondition_failed',
          `Spaces were deleted here, such as ${space}, and a backup does not bring them back. Nothing was changed.`,
          {
            hint: 'A backup is restored into a new cluster or node: start it with an empty data directory.',
          },
        );
    }
  }

  /** Notes how many parts are restored, so that an interrupted restore continues there. */
  async advance(backup: string, partsDone: number, isDone: boolean, isWritten = false): Promise<RestoreState> {
    // The client repeats what it got no answer to.
    const known = await this.state();
    if (isDone && known?.backup === backup && known.isDone) return known;
    const before = running(known, backup);
    const state = {
      ...before,
      partsDone: Math.max(partsDone, before.partsDone),
      isDone,
      ...(isWritten && { isWritten }),
    };
    try {
      await this.#options.record.change(before, state);
    } catch (error) {
      // The request that this one repeats may have ended in the meantime.
      const isOvertaken = error instanceof EngramError && error.code === 'precondition_failed';
      if (!isOvertaken || JSON.stringify(await this.state()) !== JSON.stringify(state)) throw error;
    }
    return state;
  }

  /**
   * Writes the operations in some frames of a part. Resolves when they are as durable as any other write. Repeating it does
   * no harm.
   *
   * @returns The policies that these nodes are too few for. They are lowered, or their spaces would refuse every write.
   */
  async apply(backup: string, frames: Buffer): Promise<readonly LoweredPolicy[]> {
    const { partsDone } = running(await this.state(), backup);
    const byPartition = new Map<number, Operation[]>();
    const copies = this.#options.copies?.();
    const changes: LoweredPolicy[] = [];
    for (const stored of operationsIn(frames)) {
      const { operation = stored, change } = lowered(stored, copies) ?? {};
      if (change) changes.push(change);
      const partition = this.#options.partitionOf(spaceOfOperation(operation));
      const operations = byPartition.get(partition);
      if (operations) operations.push(operation);
      else byPartition.set(partition, [operation]);
    }
    const outcomes = await Promise.allSettled(
      [...byPartition].map(([partition, operations]) => this.#write(partition, partsDone, operations)),
    );
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
    return changes;
  }

  /** The order within a partition matters, so its chunks are written one after another. */
  async #write(partition: number, partsDone: number, operations: readonly Operation[]): Promise<void> {
    const { nodes } = this.#options;
    const primary: NodeId | undefined = nodes.primaryOf(partition);
    if (primary === undefined) throw new EngramError('unavailable', `Partition ${partition} has no primary yet.`);
    for (let at = 0; at < operations.length;) {
      let end = at + 1;
      for (let bytes = sizeOf(operations[at]!); end < operations.length; end++) {
        bytes += sizeOf(operations[end]!);
        if (bytes > nodes.chunkBytes) break;
      }
      await nodes.ask(
        primary,
        'RestoreOperations',
        { partition, partsDone },
        { chunk: encodeChunk(operations.slice(at, end)) },
      );
      at = end;
    }
  }
}

/** Another backup needs a cluster without data, so ending a restore helps only while it has written nothing. */
function howToAbandon({ backup, partsDone }: RestoreState): string {
  if (partsDone > 0) return 'For another backup, start all nodes with empty data directories.';
  const body = JSON.stringify({ snapshot_id: backup, parts_done: 0, done: true });
  return `If its id was a mistake, end it with POST /api/v1/cluster/restore and the body ${body}`;
}

function running(state: RestoreState | undefined, backup: string): RestoreState {
  if (state?.backup === backup && !state.isDone) return state;
  throw new EngramError('precondition_failed', `No restore of backup ${backup} is in progress.`, {
    hint: 'Begin it with `engram restore`.',
  });
}

/** @throws EngramError `invalid_argument` for anything that is not whole frames of a part */
function operationsIn(frames: Buffer): readonly Operation[] {
  try {
    return [...framesOf(frames)].flatMap((chunk) => operationsOfChunk(chunk));
  } catch (error) {
    // The client has sent it, so nothing of this node is damaged.
    if (!(error instanceof EngramError) || error.code !== 'store_damaged') throw error;
    throw new EngramError('invalid_argument', `The body cannot be restored: ${error.message}`, {
      hint: 'Send whole frames of a part, as `engram restore` does.',
      cause: error,
    });
  }
}

/** A space that was only asked for has nothing. */
function hasData({ memories, forgotten, policy }: SpaceSummary): boolean {
  return memories > 0 || forgotten > 0 || Object.keys(policy).length > 0;
}

function notEmpty(filled: readonly SpaceSummary[], before: RestoreState | undefined): EngramError {
  const memories = filled.reduce((sum, each) => sum + each.memories, 0);
  const named = filled.slice(0, 3).map(({ space }) => space);
  const last = before ? ` Backup ${before.backup} was restored into it.` : '';
  return new EngramError(
    'precondition_failed',
    `There is data already: ${memories} memories in ${filled.length} spaces, such as ${named.join(', ')}.${last} Nothing was changed.`,
    { hint: 'A backup is restored into a new cluster or node: start it with an empty data directory.' },
  );
}

/** About the bytes of an encoded operation. */
function sizeOf(operation: Operation): number {
  const memories =
    operation.kind === 'store'
      ? [operation.memory]
      : operation.kind === 'conflict'
        ? [operation.memory, ...operation.others]
        : [];
  return memories.reduce((sum, { content, embedding }) => sum + 2 * content.length + 4 * (embedding?.length ?? 0), 200);
}
