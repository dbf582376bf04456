import type { ReplicaParts } from './replica-parts.js';

const pauseMs = 1_000;
/** For the file `state`, a new segment, and the records of promotions, claims and trims. */
const spareBytesMax = 4 * 1024 * 1024;

/** Measures the disks for the `Headroom` of a primary, while its log has replicated cursors. */
export class RoomWatch {
  readonly #parts: ReplicaParts;

  constructor(parts: ReplicaParts) {
    this.#parts = parts;
  }

  /** The bytes that this disk has left for entries and the records of consumers, if the file system tells. */
  async roomBytes(): Promise<number | undefined> {
    const { files, directory } = this.#parts.settings;
    const space = await files.diskSpace?.(directory).catch(() => undefined);
    if (!space?.sizeBytes) return undefined;
    return Math.max(0, Math.floor(space.freeBytes - Math.min(spareBytesMax, space.sizeBytes / 8)));
  }

  /** Runs until the driver stops. */
  async run(): Promise<void> {
    const { changes, headroom } = this.#parts.driver;
    while (await changes.until(() => this.#isNeeded())) {
      if (changes.ended) return;
      let { spent } = headroom;
      while (this.#isNeeded() && !changes.ended) {
        // The entries since the last round may not be on all disks yet.
        const spentBefore = spent;
        spent = headroom.spent;
        await this.#measure(spentBefore);
        await changes.sleep(pauseMs);
        await changes.until(() => headroom.spent > spentBefore || headroom.isLow || !this.#isNeeded());
      }
      headroom.lift();
    }
  }

  #isNeeded(): boolean {
    const { replica, ledger } = this.#parts.storage;
    return replica.reign !== undefined && ledger.cursors.size > 0;
  }

  async #measure(spentBefore: number): Promise<void> {
    const { settings, storage, links, driver } = this.#parts;
    const { id, replicas } = settings;
    const reports = await links.askEnough({ kind: 'report', wantsRoom: true }, replicas.ids, (some) =>
      replicas.canElect(some),
    );
    const rooms = reports.map(({ roomBytes = Infinity }) => roomBytes).sort((a, b) => b - a);
    const ofMajority = rooms[Math.floor(replicas.ids.length / 2)] ?? Infinity;
    const own = reports.find((report) => report.id === id)?.roomBytes ?? Infinity;
    const { ledger, replica } = storage;
    const lastEntry = ledger.lastEntryUpTo(replica.durable);
    driver.headroom.measured(Math.min(own, ofMajority), spentBefore, ledger.cursors, lastEntry);
  }
}
