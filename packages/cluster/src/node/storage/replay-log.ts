import type { Lsn, ReadEntry, WriteAheadLog } from '@engram/replication';

/** Reads a log through one buffer. Each payload is valid only until the next entry is asked for. */
export function replayLog(log: WriteAheadLog, from: Lsn): AsyncIterable<ReadEntry> {
  return log.read(from, new Uint8Array(Math.min(log.status().bytes, 2 ** 20)));
}
