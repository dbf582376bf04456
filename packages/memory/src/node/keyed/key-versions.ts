/** A store keeps one record of each key: its latest version. All earlier ones count as forgotten, so versions merge in any order. */
import type { MemoryId } from '@engram/kernel';
import { isOutOfMemory } from '@engram/kernel/internal/node';
import { TextMap } from '@engram/kernel/internal/text-map';
import type { Memory } from '../../core/memory.js';
import { supersededBy } from '../../core/metadata.js';
import { PackedVersions, rowsPerPage, type RecordSummary, type Versions } from './packed-versions.js';
import { isLater, isVersion, slotOf } from './version-ids.js';

/** The keys of a space, forgotten ones included. */
export const keysOfSpaceMax = 8_000_000;
/** Once a space packs its keys, so few stay unpacked that they do not reach the old generation. */
const youngSlotsMax = 64;

/** The versions of the keys of one space. Each method takes a slot, or any version of its key. */
export class KeyVersions {
  /** The keys that were written lately. Such an entry goes before the packed one of its key. */
  #slots = new TextMap<MemoryId, Versions>();
  #slotsMax: number;
  #packed: PackedVersions | undefined;
  #size = 0;
  /** A write asks several times in a row, and the map would hash each new slice of its id. */
  #lastAsked: MemoryId | undefined;
  #lastFound: Versions | undefined;
  /** Whether that is a copy of a packed entry. A read does not keep it. */
  #isCopy = false;

  /** @param slotsMax With fewer keys, none is packed. A test can pass 2. */
  constructor(slotsMax = rowsPerPage) {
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

  #add(slot: MemoryId, versions: Versions): void {
    if (this.#slots.size >= this.#slotsMax) this.#packAll();
    this.#slots.set(slot, versions);
  }

  /** The keys that have to stay raise the limit, so that each is looked at only a few times. */
  #packAll(): void {
    const staying = new TextMap<MemoryId, Versions>();
    for (const [slot, versions] of this.#slots)
      if (versions.shown !== versions.latest || !this.#pack(slot, versions)) staying.set(slot, versions);
    this.#slots = staying;
    this.#slotsMax = Math.min(this.#slotsMax, youngSlotsMax) + 2 * staying.size;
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
