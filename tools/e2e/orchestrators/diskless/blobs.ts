// Stores each blob under its SHA-256, so the order of writes does not matter.
import { createHash } from 'node:crypto';
import type { Entry, KeyRange, StateMachine } from '@engram/cluster';

export const hashOf = (blob: Uint8Array): string => createHash('sha256').update(blob).digest('hex');

export class Blobs implements StateMachine {
  readonly #partitions = new Map<number, Map<string, Uint8Array>>();

  /** The size of the blobs on this node. */
  get bytes(): number {
    return [...this.#partitions.values()]
      .flatMap((blobs) => [...blobs.values()])
      .reduce((sum, { length }) => sum + length, 0);
  }

  apply(entries: readonly Entry[]): void {
    for (const entry of entries) this.merge(entry.payload, entry);
  }

  merge(blob: Uint8Array, { partition }: { partition: number }): void {
    const blobs = this.#partitions.get(partition) ?? new Map<string, Uint8Array>();
    this.#partitions.set(partition, blobs.set(hashOf(blob), new Uint8Array(blob)));
  }

  snapshot({ partition }: KeyRange): Uint8Array[] {
    return [...(this.#partitions.get(partition)?.values() ?? [])];
  }

  remove({ partition }: KeyRange): void {
    this.#partitions.delete(partition);
  }

  readKey(hash: string, partition: number): Uint8Array {
    return this.#partitions.get(partition)?.get(hash) ?? new Uint8Array();
  }
}
