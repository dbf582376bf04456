import type { MemoryStore } from '../src/node/store-contract.js';
import type { RecordFingerprint } from '../src/node/digests/record-fingerprints.js';

/** All fingerprints of a store, read in small pages. */
export function fingerprintsOf(store: MemoryStore, pageSize: number): readonly RecordFingerprint[] {
  const spaces = store.spaces().map(({ space }) => space);
  const all: RecordFingerprint[] = [];
  for (;;) {
    const last = all.at(-1);
    const page = store.fingerprints(spaces, last === undefined ? '' : `${last.space} ${last.id}`, pageSize);
    if (page.length === 0) return all;
    all.push(...page);
  }
}

/** The digest of these records. */
export function sumOf(records: readonly RecordFingerprint[]): number {
  return records.reduce((sum, { fingerprint }) => (sum + fingerprint) % 2 ** 52, 0);
}
