/** About 14 000 puts. A recall waits a second or two for so many, well within its time limit. */
const bytesPerShare = 16 * 2 ** 20;
/** The changes of a larger table wait longer for its segment, and a copy of the table would take more RAM than they do. */
const memoriesPerShare = 1_000_000;

/** Writers wait while the changes that a table of this size has yet to index take more RAM. */
export function backlogBytesMax(memories: number): number {
  return bytesPerShare * Math.max(1, memories / memoriesPerShare);
}
