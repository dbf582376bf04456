import type { DurableLogStatus } from './durable-log.js';
import type { LogStorage } from './log-storage.js';

export type CursorStatus = DurableLogStatus['cursors'][number];

/** All cursors that a replica knows, the oldest first. */
export function listCursors(storage: LogStorage): CursorStatus[] {
  const { ledger, knownCommitted } = storage;
  const committed = ledger.lastEntryUpTo(knownCommitted);
  const shared = ledger.cursorsUpTo(knownCommitted);
  const names = new Set([...shared.keys(), ...storage.cursors.keys()]);
  const cursors = [...names].map((name) => {
    const cursor = shared.get(name);
    const position = cursor?.position ?? storage.cursors.get(name)!;
    const lag = storage.entriesBetween(position, committed);
    return { name, position, lag, replicated: cursor !== undefined, replica: cursor?.claim?.replica };
  });
  return cursors.sort((one, other) => one.position - other.position);
}

/** The cursor at which a trim of everything would stop. A local one whose entries are gone already keeps no others. */
export function cursorThatHoldsTrim(storage: LogStorage): CursorStatus | undefined {
  const oldest = storage.firstPosition - 1;
  return listCursors(storage).find(({ position, lag, replicated }) => lag > 0 && (replicated || position >= oldest));
}
