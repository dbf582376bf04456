/**
 * The log is truncated once the store has its entries. So the store can be rebuilt only while the log still has its
 * first entry.
 */
export const rebuildHint =
  'Keep a copy of the store directory, then restore a backup. Only while the log still begins at its first entry: remove the directory and start again to rebuild it.';
