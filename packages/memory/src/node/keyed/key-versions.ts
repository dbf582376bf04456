/** A store keeps one record of each key: its latest version. All earlier ones count as forgotten, so versions merge in any order. */
import type { MemoryId } from '@engram/kernel';
import { isOutOfMemory } from '@engram/kernel/internal/node';
import type { Memory } from '../../core/memory.js';
import { supersededBy } from '../../core/metadata.js';
import { PackedVersions, type RecordSummary, type Versions } from './packed-versions.js';
import { isLater, isVersion, slotOf } from './version-ids.js';

/** The keys of a space, forgotten ones included. */
export const keysOfSpaceMax = 8_000_000;

/** The versions of the keys of one space. Each method takes a slot, or any version of its key. */
export class KeyVersions {
  /** The keys that were written lately. Such an entry goes before the packed one of its key. */
  readonly #slots = new Map<MemoryId, Versions>();
  readonly #slotsMax: number;
  /** A new iterator would pass all deleted entries again. */
  #oldest: Iterator<[MemoryId, Versions]> | undefined;
  #packed: PackedVersions | undefined;
  #size = 0;
  /** A write asks several times in a row, and the map would hash each new slice of its id. */
  #lastAsked: MemoryId | undefined;
  #lastFound: Versions | undefined;
  /** Whether that is a copy of a packed entry. A read does not keep it, because it would live until the next full collection. */
  #isCopy = false;

  /** @param slotsMax At least 2. A test can pass few. */
  constructor(slotsMax = 65_536) {
    this.#slotsMax = slotsMax;
  }

  get size(): number {
    return this.#size;
  }

  latest(keyed: MemoryId): MemoryId | undefined {
    return this.#find(keyed)?.latest;
  }

  shown(keyed: MemoryId): MemoryId | undefined {
    return this.#find(keyed)?.shown;
  }

  /** False for an id that is no version. */
  isReplaced(id: MemoryId): boolean {
    // A get has just found it by its slot.
    if (id === this.#lastFound?.latest) return false;
    const latest = isVersion(id) ? this.latest(id) : undefined;
    return latest !== undefined && isLater(latest, id);
  }

  /** Moves a mark of the key to a version, unless it is there or beyond. Returns the version that it has left. */
  advance(mark: 'latest' | 'shown', version: MemoryId): MemoryId | undefined {
    let versions = this.#findToChange(version);
    if (versions === undefined) {
      versions = this.#lastFound = {
        latest: undefined,
        shown: undefined,
        summarized: undefined,
        bytes: 0,
        fingerprint: 0,
      };
      this.#add(slotOf(version), versions);
      this.#size++;
    }
    const earlier = versions[mark];
    if (!isLater(version, earlier)) return undefined;
    versions[mark] = version;
    return earlier;
  }

  /**
   * For a start, which reads every key and holds no version: packs a new key at once, with this version as the latest and the shown
   * one. Returns false, without a change, if `advance` has to take the version.
   */
  addUnused(version: MemoryId): boolean {
    if (this.#packed === undefined || !isVersion(version)) return false;
    const slot = slotOf(version);
    if (this.#slots.has(slot) || this.#packed.has(slot)) return false;
    const versions = { latest: version, shown: version, summarized: undefined, bytes: 0, fingerprint: 0 };
    if (!this.#pack(slot, versions)) return false;
    this.#lastAsked = undefined;
    this.#size++;
    return true;
  }

  /** Spares the next put from reading this record. Must be called for each memory that is stored. */
  summarize(memory: Memory, bytes: number, fingerprint: number): void {
    const versions = isVersion(memory.id) ? this.#findToChange(memory.id) : undefined;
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
    if (keyed === this.#lastAsked) return this.#lastFound;
    const slot = slotOf(keyed);
    const known = this.#slots.get(slot);
    this.#lastAsked = keyed;
    this.#lastFound = known ?? this.#packed?.get(slot);
    this.#isCopy = this.#lastFound !== known;
    return this.#lastFound;
  }

  #findToChange(keyed: MemoryId): Versions | undefined {
    const versions = this.#find(keyed);
    if (this.#isCopy) this.#add(slotOf(keyed), versions!);
    this.#isCopy = false;
    return versions;
  }

  /** Packs up to two others, because a key may have had to stay. */
  #add(slot: MemoryId, versions: Versions): void {
    for (let left = 2; left > 0 && this.#slots.size >= this.#slotsMax; left--) this.#packOldest();
    this.#slots.set(slot, versions);
  }

  #packOldest(): void {
    this.#oldest ??= this.#slots.entries();
    const [slot, versions] = this.#oldest.next().value as [MemoryId, Versions];
    const isPacked = versions.shown === versions.latest && this.#pack(slot, versions);
    this.#slots.delete(slot);
    if (!isPacked) this.#slots.set(slot, versions);
  }

  #pack(slot: MemoryId, versions: Versions): boolean {
    try {
      (this.#packed ??= new PackedVersions()).set(slot, versions);
      return true;
    } catch (error) {
      if (!isOutOfMemory(error)) throw error;
      return false;
    }
  }
}
