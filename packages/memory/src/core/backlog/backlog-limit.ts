/** Two texts of a megabyte, or about 3 500 puts. A recall waits for them, and has a time limit. */
const bytesAtLeast = 4 * 2 ** 20;
/** The changes of a large table wait longer for its segment, and a copy of the table would take more RAM than they do. */
const bytesPerMemory = 16;

/** Writers wait while the changes that a table of this size has yet to index take more RAM. */
export function backlogBytesMax(memories: number): number {
  return Math.max(bytesAtLeast, bytesPerMemory * memories);
}
