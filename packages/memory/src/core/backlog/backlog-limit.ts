const bytesPerShare = 16 * 2 ** 20;
/** That lets a disk write a segment at 150 MB a second beside 3 000 puts a second, without a copy in RAM. */
const memoriesPerShare = 200_000;

/** Writers wait while the changes that a table of this size has yet to index take more RAM. */
export function backlogBytesMax(memories: number): number {
  return bytesPerShare * Math.max(1, memories / memoriesPerShare);
}
