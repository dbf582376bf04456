import { EngramError, type MemoryId, type SpaceId } from '@engram/kernel';

/** What a repair has done about the records whose keys were damaged. */
export interface KeyRepair {
  /** They have their keys again. */
  readonly restored: number;
  /** They were removed, and count as damaged under the keys that were written. */
  readonly lost: number;
}

/** What a database does about damaged keys. */
export interface DatabaseKeys {
  /** Reads all keys, while other work goes on. */
  areIntact(): Promise<boolean>;
  /** Replaces the file by one with the keys that were written. Commits wait meanwhile. */
  repair(): Promise<void>;
  /** A repair at the start is reported at once. */
  watch(watcher: KeyWatcher): void;
}

export interface KeyWatcher {
  /** A read has met keys of the space that are out of order. */
  onDisorder(space: SpaceId): void;
  onRepaired(repair: KeyRepair): void;
  /** Has the file repaired. A commit waits for it. */
  repair(): Promise<void>;
}

export interface KeyGuardParts {
  /** Undefined for a database that has no file. */
  readonly keys: DatabaseKeys | undefined;
  /** Runs the work while no other thread reads the file. */
  withFileClosed(work: () => Promise<void>): Promise<void>;
  onRepaired(repair: KeyRepair): void;
}

/** Keeps records under damaged keys from the readers of an open store, and has the file repaired. */
export class KeyGuard {
  /** How often the file was repaired. */
  repairs = 0;
  readonly #parts: KeyGuardParts;
  /** The spaces in which a read has met a damaged key. */
  readonly #suspects = new Set<SpaceId>();
  /** Suspects whose keys were found intact. Until the next full check, reads of them start no further one. */
  readonly #cleared = new Set<SpaceId>();
  #checking: Promise<void> | undefined;
  #hasFailed = false;

  constructor(parts: KeyGuardParts) {
    this.#parts = parts;
    parts.keys?.watch({
      onDisorder: (space) => this.suspect(space),
      onRepaired: (repair) => {
        this.#suspects.clear();
        this.repairs++;
        parts.onRepaired(repair);
      },
      repair: () => this.check(),
    });
  }

  /** Leaves out the records that the store does not expect. */
  *only<Stored extends { readonly id: MemoryId }>(
    space: SpaceId,
    records: Iterable<Stored>,
    isExpected: (id: MemoryId) => boolean,
  ): Iterable<Stored> {
    for (const record of records)
      if (isExpected(record.id)) yield record;
      else this.suspect(space);
  }

  suspect(space: SpaceId): void {
    if (this.#parts.keys === undefined || this.#cleared.has(space)) return;
    this.#suspects.add(space);
    // The scrub tries again after a failure, and reports it.
    if (!this.#hasFailed) this.#join().catch(() => undefined);
  }

  /** For a read of a range of keys. @throws EngramError `unavailable` if it may have missed records */
  expectOrder(spaces: readonly SpaceId[]): void {
    const space = this.#suspects.size === 0 ? undefined : spaces.find((each) => this.#suspects.has(each));
    if (space === undefined) return;
    throw new EngramError('unavailable', `A key of space ${space} is damaged on the disk of this node.`, {
      hint: 'The node repairs its store. Try again in a moment; if the error persists, read its log and check its disk.',
      details: { space, damaged: true, retryAfterMs: 500 },
    });
  }

  /** The same for a read in parts. */
  *inOrder<Part>(spaces: readonly SpaceId[], parts: Iterable<Part>): Generator<Part, void> {
    for (const part of parts) {
      this.expectOrder(spaces);
      yield part;
    }
  }

  /** Verifies all keys, and repairs the file if necessary. */
  async check(): Promise<void> {
    // One that runs may have passed the damage.
    await this.settled();
    this.#cleared.clear();
    await this.#join();
  }

  get isChecking(): boolean {
    return this.#checking !== undefined;
  }

  /** Resolves when the check that runs has ended. */
  async settled(): Promise<void> {
    await this.#checking?.catch(() => undefined);
  }

  #join(): Promise<void> {
    return (this.#checking ??= this.#check().finally(() => (this.#checking = undefined)));
  }

  async #check(): Promise<void> {
    const { keys, withFileClosed } = this.#parts;
    // It may be called during a read.
    await Promise.resolve();
    const suspects = [...this.#suspects];
    try {
      if (keys !== undefined && !(await keys.areIntact())) await withFileClosed(() => keys.repair());
      else for (const space of suspects) if (this.#suspects.has(space)) this.#cleared.add(space);
      this.#suspects.clear();
      this.#hasFailed = false;
    } catch (error) {
      this.#hasFailed = true;
      throw error;
    }
  }
}
