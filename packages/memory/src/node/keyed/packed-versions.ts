import type { MemoryId } from '@engram/kernel';
import { MemoryIds } from '../../core/rows/memory-ids.js';
import { Slices } from '../../core/postings/slices.js';
import { versionLength } from './version-ids.js';

/** What the counts and digests of a store have of a memory. */
export interface RecordSummary {
  bytes: number;
  fingerprint: number;
}

/** The summary is of the memory that this process has stored last under `summarized`. */
export interface Versions extends RecordSummary {
  summarized: MemoryId | undefined;
  latest: MemoryId | undefined;
  /** The one that readers see. It is an earlier one while the latest is held. */
  shown: MemoryId | undefined;
}

/** A row has the version, the bytes of its summary or -1, and the fingerprint. */
const bytesAt = versionLength;
const fingerprintAt = bytesAt + 4;
const rowBytes = fingerprintAt + 8;
export const rowsPerPage = 4_096;

/** The versions of keys, outside of the heap. As objects, a million keys would hold up the requests during each full collection. */
export class PackedVersions {
  readonly #rows = new MemoryIds(new Slices());
  readonly #pages: Buffer[] = [];
  #rowsEnd = 0;

  has(slot: MemoryId): boolean {
    return this.#rows.find(slot) !== undefined;
  }

  get(slot: MemoryId): Versions | undefined {
    const row = this.#rows.find(slot);
    if (row === undefined) return undefined;
    const page = this.#pages[Math.floor(row / rowsPerPage)]!;
    const at = (row % rowsPerPage) * rowBytes;
    const latest = page.toString('latin1', at, at + versionLength) as MemoryId;
    const bytes = page.readInt32LE(at + bytesAt);
    const fingerprint = page.readDoubleLE(at + fingerprintAt);
    return { latest, shown: latest, summarized: bytes < 0 ? undefined : latest, bytes, fingerprint };
  }

  /** Only for a key whose latest version is shown. If an allocation fails, the key is as before. */
  set(slot: MemoryId, { latest, summarized, bytes, fingerprint }: Versions): void {
    const row = this.#rows.find(slot) ?? this.#addRow(slot);
    const page = this.#pages[Math.floor(row / rowsPerPage)]!;
    const at = (row % rowsPerPage) * rowBytes;
    page.write(latest!, at, 'latin1');
    page.writeInt32LE(summarized === latest ? bytes : -1, at + bytesAt);
    page.writeDoubleLE(fingerprint, at + fingerprintAt);
  }

  #addRow(slot: MemoryId): number {
    if (this.#rowsEnd === this.#pages.length * rowsPerPage) this.#pages.push(Buffer.alloc(rowsPerPage * rowBytes));
    this.#rows.add(slot, this.#rowsEnd);
    return this.#rowsEnd++;
  }
}
