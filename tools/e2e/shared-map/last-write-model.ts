/** What the users of a map without a merge may expect of it. It knows no timestamps, only who has seen what, and when. */
import { expect } from 'vitest';

export interface Write {
  /** Also the value of a set. */
  readonly id: number;
  readonly key: string;
  /** Whether it leaves the key without a value, now or once it has expired. */
  readonly removes: boolean;
  readonly atMs: number;
  /** The writes to the key that its process had made or shown. */
  readonly seen: readonly Write[];
  /** Whether no planned fault may lose it. */
  isDurable: boolean;
  /** Whether a wrong clock may have expired it while only its writer had it. */
  mayHaveExpired?: boolean;
}

export class LastWriteModel {
  readonly writes: Write[] = [];
  /** How far the clocks have ever been apart. */
  skewMs: number;

  constructor(skewMs: number) {
    this.skewMs = skewMs;
  }

  add(write: Omit<Write, 'id' | 'isDurable'>): Write {
    const added = { ...write, id: this.writes.length, isDurable: false };
    this.writes.push(added);
    return added;
  }

  /** Checks the content of a map that is equal to all others, after every short deadline has passed. */
  check(map: ReadonlyMap<string, number>): void {
    for (const key of new Set(this.writes.map((write) => write.key)))
      expect(this.#possibleValues(key), `the value of ${key}`).toContain(map.get(key));
  }

  #possibleValues(key: string): (number | undefined)[] {
    const writes = this.writes.filter((write) => write.key === key);
    const durable = writes.filter(({ isDurable }) => isDurable);
    const followed = new Set(durable.flatMap(({ seen }) => seen));
    for (const write of followed) for (const earlier of write.seen) followed.add(earlier);
    const lastSetMs = Math.max(...durable.filter(({ removes }) => !removes).map(({ atMs }) => atMs));
    // A hybrid clock may be a few milliseconds ahead of the fastest wall clock.
    const isOutdated = ({ atMs }: Write): boolean => atMs + this.skewMs + 5 < lastSetMs;
    const open = writes.filter((write) => !followed.has(write));
    const mayRemove = (write: Write): boolean => write.mayHaveExpired || (write.removes && !isOutdated(write));
    const mayBeAbsent = durable.length === 0 || open.some(mayRemove);
    // A set that nobody had seen may appear once the tombstones of all later writes are gone.
    const isEverRemoved = writes.some(({ removes }) => removes);
    const sets = open.filter((write) => !write.removes && (isEverRemoved || !isOutdated(write)));
    return [...sets.map(({ id }) => id), ...(mayBeAbsent ? [undefined] : [])];
  }
}
