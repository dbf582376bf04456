import { fingerprintOfEntry, keySeedOf, plus } from '../digests/fingerprint-sums.js';
import type { KeySums } from '../keys/key-sums.js';
import { inspectDataFile, type EntryVisitor } from '../database/page-check.js';

/**
 * Checks the pages of the file, and meanwhile sums up the memories and tombstones of each space. A segment is used only if its
 * digest is this sum, so it cannot hide that a record was lost or exchanged, and replicas still find the difference.
 *
 * @param keys Receives all keys.
 */
export function checkedDigests(directory: string, keys?: KeySums): ReadonlyMap<string, number> {
  const sums = new Map<string, SpaceSum>();
  inspectDataFile(directory, (table) => {
    const ofKeys = keys?.visitorOf(table);
    return table === 'memories' || table === 'tombstones'
      ? new TableSums(sums, table === 'tombstones', ofKeys)
      : ofKeys;
  });
  return new Map(Array.from(sums, ([space, { digest }]) => [space, digest]));
}

interface SpaceSum {
  readonly space: string;
  readonly seed: number;
  digest: number;
}

/** A key is the space, a zero byte and the id. */
class TableSums implements EntryVisitor {
  readonly #sums: Map<string, SpaceSum>;
  readonly #isOfTombstones: boolean;
  readonly #keys: EntryVisitor | undefined;
  #last: SpaceSum | undefined;

  constructor(sums: Map<string, SpaceSum>, isOfTombstones: boolean, keys: EntryVisitor | undefined) {
    this.#keys = keys;
    this.#sums = sums;
    this.#isOfTombstones = isOfTombstones;
  }

  visit(view: DataView, from: number, to: number, checksum: number): void {
    this.#keys?.visit(view, from, to, checksum);
    const last = this.#last;
    const sum = last !== undefined && hasSpace(view, from, to, last.space) ? last : this.#sumAt(view, from, to);
    const idFrom = from + sum.space.length + 1;
    sum.digest = plus(sum.digest, fingerprintOfEntry(sum.seed, view, idFrom, to, checksum, this.#isOfTombstones));
  }

  #sumAt(view: DataView, from: number, to: number): SpaceSum {
    const [space = ''] = Buffer.from(view.buffer, view.byteOffset + from, to - from)
      .toString('latin1')
      .split('\0');
    this.#last = this.#sums.get(space) ?? { space, seed: keySeedOf(space), digest: 0 };
    this.#sums.set(space, this.#last);
    return this.#last;
  }
}

function hasSpace(view: DataView, from: number, to: number, space: string): boolean {
  if (from + space.length >= to) return false;
  for (let at = 0; at < space.length; at++) if (view.getUint8(from + at) !== space.charCodeAt(at)) return false;
  return view.getUint8(from + space.length) === 0;
}
