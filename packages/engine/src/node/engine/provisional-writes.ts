import { EngramError, type Hlc, type MemoryId, type NodeId, type SpaceId } from '@engram/kernel';
import type { ForgetOperation, Operation, StoreOperation } from '@engram/memory';
import { decodeOperation, encodeOperation, spaceOfOperation } from '@engram/memory/internal/node';
import { openWriteAheadLog, type Lsn, type WalOptions, type WriteAheadLog } from '@engram/replication';
import { nodeFileSystem } from '@engram/replication/internal/node';
import { LogStart } from '../provisional/log-start.js';
import { idOf } from './confirmed-snapshot.js';

/** A write that a replica may accept while no primary can be reached. */
export type ProvisionalOperation = StoreOperation | ForgetOperation;

/** The operations are kept in memory as well, so their size is limited. */
const bytesMax = 64 * 2 ** 20;
const segmentBytesMax = 16 * 2 ** 20;
const layOutBytes = 16 * 2 ** 10;

/** What an entry of the file says. It is in the field that has the partition in other logs. */
const kinds = { accepted: 0, replicated: 1 } as const;

/**
 * Writes that no partition has in its log yet, in the order of their arrival. They are in a log of their own, so that they
 * survive when the store is damaged.
 */
export class ProvisionalWrites {
  readonly #log: WriteAheadLog;
  readonly #start: LogStart;
  readonly #origin: NodeId;
  readonly #encoded = new Map<string, Uint8Array>();
  readonly #spaces = new Map<SpaceId, number>();
  /** By space, the names of the writes that are forgets. */
  readonly #forgets = new Map<SpaceId, Set<string>>();
  #bytes = 0;
  #written = 0;

  static async open(options: WalOptions, origin: NodeId): Promise<ProvisionalWrites> {
    const log = await openWriteAheadLog({ segmentBytesMax, layOutBytes, ...options });
    const start = new LogStart(options.fileSystem ?? nodeFileSystem, options.directory, log.recovery.firstLsn);
    const writes = new ProvisionalWrites(log, start, origin);
    try {
      await start.check();
      for await (const { entry } of log.read(log.recovery.firstLsn)) {
        writes.#written = entry.seq;
        if (entry.partition === kinds.accepted) writes.#add(entry.payload);
        else writes.#remove(entry.payload);
      }
    } catch (error) {
      await log.close();
      throw error;
    }
    await writes.#discardIfEmpty().catch(() => undefined);
    return writes;
  }

  private constructor(log: WriteAheadLog, start: LogStart, origin: NodeId) {
    this.#start = start;
    this.#log = log;
    this.#origin = origin;
  }

  get count(): number {
    return this.#encoded.size;
  }

  /** Whether further writes are refused. @internal */
  get isFull(): boolean {
    return this.#bytes >= bytesMax;
  }

  /** Whether writes to a space are in here. */
  has(space: SpaceId): boolean {
    return this.#spaces.has(space);
  }

  /** Number of writes to a space. @internal */
  countOf(space: SpaceId): number {
    return this.#spaces.get(space) ?? 0;
  }

  /** @internal */
  hasForgetsIn(space: SpaceId): boolean {
    return this.#forgets.has(space);
  }

  /** The last write to a memory. */
  get(space: SpaceId, id: MemoryId): ProvisionalOperation | undefined {
    const bytes = this.#encoded.get(`${space} ${id}`);
    return bytes && (decodeOperation(bytes) as ProvisionalOperation);
  }

  /** Whether exactly this operation still waits. @internal */
  includes(operation: ProvisionalOperation): boolean {
    const known = this.#encoded.get(nameOf(operation));
    return known !== undefined && Buffer.compare(known, encodeOperation(operation)) === 0;
  }

  /** Replaces an earlier write to the same memory. Resolves once it is durable. @throws EngramError `capacity_exhausted` */
  async add(operation: ProvisionalOperation): Promise<void> {
    // Forgets have room beyond the limit, because they take back the stores that wait.
    if (this.isFull && (operation.kind !== 'forget' || this.#bytes >= 2 * bytesMax))
      throw new EngramError(
        'capacity_exhausted',
        `${this.count} provisional writes wait for their primary, with ${bytesMax} bytes.`,
        {
          hint: 'Wait until the nodes reach each other again, or send the write to a node that reaches a majority.',
          details: { waiting: this.count },
        },
      );
    const bytes = encodeOperation(operation);
    // The upgrade may have been finalized since the log was opened.
    this.#start.record().catch(() => undefined);
    await this.#append(kinds.accepted, [bytes]);
    this.#add(bytes);
  }

  /** The first operations of these spaces, at most `limit`, with about `lengthMax` bytes. */
  first(limit: number, lengthMax: number, isWanted: (space: SpaceId) => boolean): readonly ProvisionalOperation[] {
    const found: ProvisionalOperation[] = [];
    let length = 0;
    for (const [key, bytes] of this.#encoded) {
      if (found.length === limit || length > lengthMax) break;
      if (!isWanted(spaceOf(key))) continue;
      found.push(decodeOperation(bytes) as ProvisionalOperation);
      length += bytes.byteLength;
    }
    return found;
  }

  /** Must be called when the log of the partition has these operations. Those that were replaced since stay. */
  async replicated(operations: readonly ProvisionalOperation[]): Promise<void> {
    const known = operations.map(encodeOperation).filter((bytes) => this.#remove(bytes));
    if (known.length > 0) await this.#append(kinds.replicated, known);
    await this.#discardIfEmpty().catch(() => undefined);
  }

  /** Resolves when the files have no text. @throws EngramError while writes wait, or if the disk refuses */
  async purge(): Promise<void> {
    if (await this.#discardIfEmpty()) return;
    throw new EngramError('unavailable', `provisional writes wait for their primary: ${this.count}`);
  }

  /** The text may be forgotten later without this node hearing of it, so it goes as soon as no write waits. */
  async #discardIfEmpty(): Promise<boolean> {
    if (this.count > 0) return false;
    const written = this.#written;
    const end = await this.#log.roll();
    const { nextLsn, queuedBytes } = this.#log.status();
    if (this.count > 0 || this.#written !== written || nextLsn !== end || queuedBytes > 0) return false;
    await this.#start.record(end);
    await this.#log.discard((end - 1) as Lsn);
    return this.#log.status().firstLsn === end;
  }

  async close(): Promise<void> {
    await Promise.all([this.#log.close(), this.#start.settled()]);
  }

  async #append(kind: number, payloads: readonly Uint8Array[]): Promise<void> {
    await this.#log.append(
      payloads.map((payload) => ({
        partition: kind,
        epoch: 1,
        seq: (this.#written += 1),
        hlc: 0n as Hlc,
        origin: this.#origin,
        payload,
      })),
    );
  }

  #add(bytes: Uint8Array): void {
    const operation = decodeOperation(bytes) as ProvisionalOperation;
    const key = nameOf(operation);
    const known = this.#encoded.get(key);
    if (known) this.#remove(known);
    this.#encoded.set(key, bytes);
    if (operation.kind === 'forget')
      this.#forgets.set(operation.space, (this.#forgets.get(operation.space) ?? new Set<string>()).add(key));
    this.#bytes += bytes.byteLength;
    this.#spaces.set(spaceOf(key), (this.#spaces.get(spaceOf(key)) ?? 0) + 1);
  }

  /** Returns whether exactly this operation was in here. */
  #remove(bytes: Uint8Array): boolean {
    const key = keyOf(bytes);
    const known = this.#encoded.get(key);
    if (known === undefined || Buffer.compare(known, bytes) !== 0) return false;
    this.#encoded.delete(key);
    const forgets = this.#forgets.get(spaceOf(key));
    if (forgets?.delete(key) && forgets.size === 0) this.#forgets.delete(spaceOf(key));
    this.#bytes -= bytes.byteLength;
    const left = this.#spaces.get(spaceOf(key))! - 1;
    if (left === 0) this.#spaces.delete(spaceOf(key));
    else this.#spaces.set(spaceOf(key), left);
    return true;
  }
}

/** The memory that an operation changes. */
export function nameOf(operation: Operation): string {
  return `${spaceOfOperation(operation)} ${idOf(operation) ?? ''}`;
}

const keyOf = (bytes: Uint8Array): string => nameOf(decodeOperation(bytes));

function spaceOf(key: string): SpaceId {
  return key.slice(0, key.indexOf(' ')) as SpaceId;
}
