import type { MemoryId } from '@engram/kernel';
import { TextMap } from '@engram/kernel/internal/text-map';
import type { Lifetime } from '../due.js';
import type { Memory } from '../memory.js';
import type { Correction } from '../rows/superseded.js';
import type { MemoryTable } from './memory-table.js';

/** What a table will have under an id. */
export interface Row {
  readonly isPresent: boolean;
  readonly hasVector: boolean;
  readonly hasTermList: boolean;
}

export type Change = (table: MemoryTable) => void;

/** Of the objects around a memory, and of one value in its metadata. */
const overheadBytes = { change: 256, value: 16 } as const;

/** The changes that wait for the readers of a table, and what they will change. */
export class WaitingChanges {
  readonly rows = new TextMap<MemoryId, Row>();
  /** The memories that the changes remove, as readers see them. Empty once a change is applied. */
  readonly leaving = new Map<MemoryId, Memory>();
  /** By how many the changes will raise these numbers of the table. */
  memories = 0;
  vectors = 0;
  /** About their RAM. */
  bytes = 0;
  /** Of the memories that are added or removed. */
  readonly corrections: Correction[] = [];
  /** The earliest times among the memories that are added. */
  readonly shortest = { agesFromMs: Infinity, expiresAtMs: Infinity };
  readonly #changes: (Change | undefined)[] = [];
  readonly #sizes: number[] = [];
  #first = 0;

  get length(): number {
    return this.#changes.length - this.#first;
  }

  /** @param kept What the change keeps in RAM. */
  push(change: Change, kept: Partial<Memory> | undefined): void {
    const bytes = overheadBytes.change + (kept ? bytesOf(kept) : 0);
    this.#changes.push(change);
    this.#sizes.push(bytes);
    this.bytes += bytes;
  }

  shift(): Change {
    if (this.#first === 0) this.leaving.clear();
    const change = this.#changes[this.#first]!;
    this.bytes -= this.#sizes[this.#first]!;
    this.#changes[this.#first++] = undefined;
    return change;
  }

  noteLifetime({ agesFromMs, expiresAtMs }: Lifetime): void {
    this.shortest.agesFromMs = Math.min(this.shortest.agesFromMs, agesFromMs);
    this.shortest.expiresAtMs = Math.min(this.shortest.expiresAtMs, expiresAtMs);
  }
}

function bytesOf({ content, tags, metadata, embedding }: Partial<Memory>): number {
  return sizeOf(content) + sizeOf(tags) + sizeOf(metadata) + (embedding?.byteLength ?? 0);
}

function sizeOf(value: unknown): number {
  if (typeof value === 'string') return overheadBytes.value + 2 * value.length;
  let bytes: number = overheadBytes.value;
  if (Array.isArray(value)) for (const member of value) bytes += sizeOf(member);
  else if (typeof value === 'object' && value !== null)
    for (const [key, member] of Object.entries(value)) bytes += sizeOf(key) + sizeOf(member);
  return bytes;
}
