/**
 * How much of its disk a node may fill with memories. Forgetting, deleting and purging write before they free anything, so room
 * is kept for them. It grows with the store and not with the disk, so a small node can use a large disk that is nearly full.
 *
 * ```text
 *            stores are refused ─┐    replicated stores are refused ─┐
 * used │ free for stores         │ 1.5 steps                         │ 0.5 steps │ reserve: 2 steps, held in files
 * ```
 *
 * Stores are also refused once the free room, the reserve and the log together would not hold a copy of the store.
 */

const MiB = 2 ** 20;

/** Room for a copy is kept up to this size. Beyond it, half of a large disk would stay unused. */
const copyBytesMax = 256 * MiB;

/** All figures are bytes. */
export interface DiskReading {
  readonly freeBytes: number;
  readonly sizeBytes: number;
  /** What the files of the reserve hold. */
  readonly reserveBytes: number;
  readonly logBytes: number;
  /** The pages of the store that are in use. */
  readonly usedBytes: number;
  /** The pages of the store that later commits use again. */
  readonly reusableBytes: number;
  /** What a purge has copied so far. */
  readonly copiedBytes: number;
  /** What accepted writes will still take. */
  readonly pendingBytes: number;
}

/** What follows from a reading. A negative room is a deficit. */
export interface DiskBudget {
  /** The unit of all margins. It is about what the commits of a forget need. */
  readonly stepBytes: number;
  /** What the reserve should hold, as far as the disk has room for it. */
  readonly reserveBytes: number;
  /** Room for new stores. */
  readonly forStores: number;
  /** Room for stores that another node has accepted. */
  readonly forReplicas: number;
  /** Whether deleting the log would let stores go on. */
  readonly trimsLog: boolean;
  /** Whether a purge would fit, and free enough to be worth its copy. */
  readonly gainsByPurge: boolean;
}

/** What stores take of the disk: the log has them once, and the pages of the store may be half empty. */
export function costOf(payloadBytes: number, count: number): number {
  return 3 * payloadBytes + 512 * count;
}

/** @param isFull Whether stores are refused now. They then need half a step of room to resume, so that the node does not flap. */
export function budgetOf(reading: DiskReading, isFull: boolean): DiskBudget {
  const { freeBytes, reserveBytes, logBytes, usedBytes, reusableBytes, copiedBytes, pendingBytes } = reading;
  const stepBytes = Math.min(2 * MiB + usedBytes / 32, 32 * MiB, Math.max(MiB, reading.sizeBytes / 16));
  const spare = freeBytes + reserveBytes - pendingBytes - (isFull ? 4.5 : 4) * stepBytes;
  // A store that is too large for a copy gets its room back as free pages.
  const copyBytes = Math.max(0, Math.min(usedBytes, copyBytesMax - reusableBytes));
  const besideCopy = spare + logBytes + copiedBytes - copyBytes;
  return {
    stepBytes,
    reserveBytes: Math.min(2 * stepBytes, reserveBytes + Math.max(0, freeBytes - pendingBytes - 2 * stepBytes)),
    forStores: Math.min(spare, besideCopy),
    forReplicas: freeBytes - pendingBytes - stepBytes / 2,
    trimsLog: spare < stepBytes + logBytes / 4 && besideCopy >= Math.max(0, spare + stepBytes / 2),
    gainsByPurge:
      reusableBytes >= Math.max(stepBytes, usedBytes / 4) &&
      freeBytes + reserveBytes + logBytes >= usedBytes + stepBytes,
  };
}
