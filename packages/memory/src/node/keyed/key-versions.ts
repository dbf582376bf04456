/** A store keeps one record of each key: its latest version. All earlier ones count as forgotten, so versions merge in any order. */
import type { MemoryId } from '@engram/kernel';
import type { Memory } from '../../core/index.js';
import { supersededBy } from '../../core/metadata.js';
import { isLater, isVersion, slotOf } from './version-ids.js';

/** The keys of a space, forgotten ones included. A `Map` holds twice as many. */
export const keysOfSpaceMax = 8_000_000;

/** What the counts and digests of a store have of a memory. */
export interface RecordSummary {
  bytes: number;
  fingerprint: number;
}

/** The summary is of the memory that this process has stored last under `summarized`. */
interface Versions extends RecordSummary {
  summarized: MemoryId | undefined;
  latest: MemoryId | undefined;
  /** The one that readers see. It is an earlier one while the latest is held. */
  shown: MemoryId | undefined;
}

/** The versions of the keys of one space. Each method takes a slot, or any version of its key. */
export class KeyVersions {
  readonly #slots = new Map<MemoryId, Versions>();
  /** A write asks several times in a row, and the map would hash each new slice of its id. */
  #lastAsked: MemoryId | undefined;
  #lastFound: Versions | undefined;

  get size(): number {
    return this.#slots.size;
  }

  latest(keyed: MemoryId): MemoryId | undefined {
    return this.#find(keyed)?.latest;
  }

  shown(keyed: MemoryId): MemoryId | undefined {
    return this.#find(keyed)?.shown;
  }

  /** False for an id that is no version. */
  isReplaced(id: MemoryId): boolean {
    const latest = isVersion(id) ? this.latest(id) : undefined;
    return latest !== undefined && isLater(latest, id);
  }

  /** Moves a mark of the key to a version, unless it is there or beyond. Returns the version that it has left. */
  advance(mark: 'latest' | 'shown', version: MemoryId): MemoryId | undefined {
    let versions = this.#find(version);
    if (versions === undefined) {
      versions = this.#lastFound = {
        latest: undefined,
        shown: undefined,
        summarized: undefined,
        bytes: 0,
        fingerprint: 0,
      };
      this.#slots.set(slotOf(version), versions);
    }
    const earlier = versions[mark];
    if (!isLater(version, earlier)) return undefined;
    versions[mark] = version;
    return earlier;
  }

  /** Spares the next put from reading this record. Must be called for each memory that is stored. */
  summarize(memory: Memory, bytes: number, fingerprint: number): void {
    const versions = isVersion(memory.id) ? this.#find(memory.id) : undefined;
    if (versions === undefined) return;
    versions.summarized = supersededBy(memory) === undefined ? memory.id : undefined;
    versions.bytes = bytes;
    versions.fingerprint = fingerprint;
  }

  /** @param successor Any other version of the key. Its entry is found faster. */
  summaryOf(version: MemoryId, successor: MemoryId): Readonly<RecordSummary> | undefined {
    const versions = this.#find(successor);
    return versions?.summarized === version ? versions : undefined;
  }

  #find(keyed: MemoryId): Versions | undefined {
    if (keyed !== this.#lastAsked) this.#lastFound = this.#slots.get(slotOf(keyed));
    this.#lastAsked = keyed;
    return this.#lastFound;
  }
}
