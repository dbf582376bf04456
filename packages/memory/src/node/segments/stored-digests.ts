import type { SpaceId } from '@engram/kernel';
import type { EntryVisitor } from '../page-check.js';
import { fingerprintOfEntry, plus } from '../record-digests.js';

/**
 * Sums up the memories and tombstones of each space while the pages of the file are checked. A segment is used only if its
 * digest is this sum, so it cannot hide that a record was lost or exchanged, and replicas still find the difference.
 */
export class StoredDigests {
  readonly #sums = new Map<string, { digest: number }>();
  #space = '';
  #sum = { digest: 0 };

  readonly visit: EntryVisitor = (table, page, from, to, checksum) => {
    if (table !== 'memories' && table !== 'tombstones') return;
    if (!this.#isOfSpace(page, from)) {
      const [space = ''] = page.toString('latin1', from, to).split('\0');
      [this.#space, this.#sum] = [space, this.#sums.get(space) ?? { digest: 0 }];
      this.#sums.set(space, this.#sum);
    }
    const fingerprint = fingerprintOfEntry(page, from, to, table === 'memories' ? checksum : undefined);
    this.#sum.digest = plus(this.#sum.digest, fingerprint);
  };

  of(space: SpaceId): number {
    return this.#sums.get(space)?.digest ?? 0;
  }

  #isOfSpace(page: Buffer, from: number): boolean {
    const space = this.#space;
    for (let at = 0; at < space.length; at++) if (page[from + at] !== space.charCodeAt(at)) return false;
    return page[from + space.length] === 0;
  }
}
