import { crc32 } from 'node:zlib';
import type { MemoryId, SpaceId } from '@engram/kernel';
import { continued, keySeedOf, mixed, modulus, plus } from './fingerprint-sums.js';
import { fromPolicy } from '../records/operation-codec.js';
import type { SpacePolicy } from '../records/operation.js';
import type { Position } from '../database/overlay.js';

/** A partition has its digest noted after each entry whose number is a multiple of this. */
const markEvery = 256;
/** How many of these digests are kept for a partition. */
const marksMax = 8;

/** The digest of a partition right after one of its entries. */
export interface DigestMark extends Position {
  readonly digest: number;
}

/**
 * Sums of the fingerprints of all records, by partition. Two stores with the same records have the same sums, whatever the
 * order in which the records arrived. They cost a few additions per write.
 */
export class RecordDigests {
  readonly #partitionOf: (space: SpaceId) => number;
  readonly #partitions = new Map<number, number>();
  readonly #spaces = new Map<SpaceId, number>();
  /** For spaces that are summed up again: the sum of their records up to an id. */
  readonly #recounts = new Map<SpaceId, { upTo: string; sum: number }>();
  readonly #marks = new Map<number, DigestMark[]>();

  constructor(partitionOf: (space: SpaceId) => number) {
    this.#partitionOf = partitionOf;
  }

  /** The digest of a partition. 0 without records. */
  of(partition: number): number {
    return this.#partitions.get(partition) ?? 0;
  }

  /** The digest of a space. 0 without records. */
  ofSpace(space: SpaceId): number {
    return this.#spaces.get(space) ?? 0;
  }

  /** Adds the fingerprint of a new record. @param id Absent for a policy or a deletion. */
  add(space: SpaceId, fingerprint: number, id?: MemoryId): void {
    this.#change(space, fingerprint, id);
  }

  /** Removes the fingerprint of a record that is replaced or forgotten. */
  subtract(space: SpaceId, fingerprint: number, id?: MemoryId): void {
    this.#change(space, modulus - fingerprint, id);
  }

  /** Removes all records of a space. */
  remove(space: SpaceId): void {
    this.subtract(space, this.#spaces.get(space) ?? 0);
    this.#spaces.delete(space);
    this.#recounts.delete(space);
  }

  /** Begins a second sum of a space, while it goes on changing. */
  beginRecount(space: SpaceId): void {
    this.#recounts.set(space, { upTo: '', sum: 0 });
  }

  /** Adds the next record, in the order of the ids, to the second sum. */
  recounted(space: SpaceId, id: MemoryId, fingerprint: number): void {
    const recount = this.#recounts.get(space)!;
    [recount.upTo, recount.sum] = [id, plus(recount.sum, fingerprint)];
  }

  /** The second sum replaces the digest. */
  endRecount(space: SpaceId): void {
    const { sum } = this.#recounts.get(space)!;
    this.remove(space);
    this.add(space, sum);
    this.changedBeside(space);
  }

  /** Must be called after each entry of the log. */
  applied(partition: number, { epoch, seq }: Position): void {
    if (seq % markEvery !== 0) return;
    const marks = this.#marks.get(partition) ?? [];
    marks.push({ epoch, seq, digest: this.of(partition) });
    if (marks.length > marksMax) marks.shift();
    this.#marks.set(partition, marks);
  }

  /** Must be called when a space changes without an entry of the log. The marks of its partition no longer hold. */
  changedBeside(space: SpaceId): void {
    this.#marks.delete(this.#partitionOf(space));
  }

  /** The kept marks of a partition, the newest last. */
  marksOf(partition: number): readonly DigestMark[] {
    return this.#marks.get(partition) ?? [];
  }

  #change(space: SpaceId, by: number, id = ''): void {
    const recount = this.#recounts.size === 0 ? undefined : this.#recounts.get(space);
    if (recount !== undefined && id <= recount.upTo) recount.sum = plus(recount.sum, by);
    const partition = this.#partitionOf(space);
    this.#partitions.set(partition, plus(this.of(partition), by));
    this.#spaces.set(space, plus(this.ofSpace(space), by));
  }
}

/** A digest without one of its fingerprints. */
export const without = (digest: number, fingerprint: number): number => plus(digest, modulus - fingerprint);

/** The fingerprint of a stored memory. Its encoded record begins with a checksum of the rest. */
export function memoryFingerprint(space: SpaceId, id: MemoryId, record: Uint8Array): number {
  const checksum = record[0]! + record[1]! * 2 ** 8 + record[2]! * 2 ** 16 + record[3]! * 2 ** 24;
  return mixed(~continued(keySeedOf(space), id), checksum);
}

/** The fingerprint of a forgotten id. When it was forgotten does not matter, because replicas may disagree on that. */
export function tombstoneFingerprint(space: SpaceId, id: MemoryId): number {
  return mixed(crc32(`${space} ${id} forgotten`), 0);
}

/** The fingerprint of the policy of a space. 0 if it has none. */
export function policyFingerprint(space: SpaceId, policy: SpacePolicy): number {
  const named = fromPolicy(policy);
  return named.every((value) => value === null) ? 0 : mixed(crc32(`${space} policy`), crc32(JSON.stringify(named)));
}

/** The fingerprint of the deletions of a space. Replicas may disagree on when they happened. */
export function deletionFingerprint(space: SpaceId, generation: number): number {
  return mixed(crc32(`${space} deleted`), generation);
}
