/**
 * Texts as their fingerprints, in code units: the number of rows, the first unit of each in ascending order, and then the other units
 * of each. So a search mostly reads one line of the processor's cache.
 */
import { fingerprintUnits, writeFingerprint } from './fingerprint.js';

const restUnits = fingerprintUnits - 1;
/** Finding one fingerprint takes about as long as passing over this many rows. */
const rowsPerSearch = 16;

/** The column, and for each of its rows the index of the text. At most 65 535 texts. */
export function fingerprintColumn(texts: readonly string[]): { units: Uint16Array; order: Uint32Array } {
  const count = texts.length;
  const given = fingerprintsOf(texts);
  const order = new Uint32Array(count);
  for (let index = 0; index < count; index++) order[index] = (given[index * fingerprintUnits]! << 16) | index;
  order.sort();
  const units = new Uint16Array(1 + count * fingerprintUnits);
  units[0] = count;
  for (let row = 0; row < count; row++) {
    order[row]! &= 0xffff;
    const from = order[row]! * fingerprintUnits;
    units[1 + row] = given[from]!;
    for (let at = 0; at < restUnits; at++) units[1 + count + row * restUnits + at] = given[from + 1 + at]!;
  }
  return { units, order };
}

/** Where the column that begins at `start` ends. */
export function fingerprintColumnEnd(units: Uint16Array, start: number): number {
  return start + 1 + units[start]! * fingerprintUnits;
}

/** 32 bits of the fingerprint in a row. */
export function hashInRow(units: Uint16Array, start: number, row: number): number {
  const rest = start + 1 + units[start]! + row * restUnits;
  return units[rest]! | (units[rest + 1]! << 16);
}

const anyRow = (): boolean => true;

/** Looks for the same texts in many columns. */
export class SoughtTexts {
  readonly #fingerprints: Uint16Array;
  /** One bit for the first unit of each, once a column is scanned. */
  #firsts: Int32Array | undefined;

  constructor(texts: readonly string[]) {
    this.#fingerprints = fingerprintsOf(texts);
  }

  /** What `hashInRow` gives for each. */
  get hashes(): number[] {
    const units = this.#fingerprints;
    const hashes: number[] = [];
    for (let at = 0; at < units.length; at += fingerprintUnits) hashes.push(units[at + 1]! | (units[at + 2]! << 16));
    return hashes;
  }

  /** Whether the column at `start` has one of them, in a row that is accepted. */
  isIn(units: Uint16Array, start: number, accepts: (row: number) => boolean = anyRow): boolean {
    const fingerprints = this.#fingerprints;
    const count = units[start]!;
    if ((fingerprints.length / fingerprintUnits) * rowsPerSearch > count) return this.#scan(units, start, accepts);
    for (let index = 0; index * fingerprintUnits < fingerprints.length; index++)
      if (this.isOneIn(index, units, start, accepts)) return true;
    return false;
  }

  /** The same for the text with this index. */
  isOneIn(index: number, units: Uint16Array, start: number, accepts: (row: number) => boolean = anyRow): boolean {
    const at = index * fingerprintUnits;
    const first = this.#fingerprints[at]!;
    const count = units[start]!;
    // Fingerprints are spread evenly, so the row is near this one.
    let row = (first * count) >>> 16;
    while (row > 0 && units[start + row]! >= first) row--;
    for (; row < count && units[start + 1 + row]! <= first; row++)
      if (this.#isInRow(at, units, start, row) && accepts(row)) return true;
    return false;
  }

  #scan(units: Uint16Array, start: number, accepts: (row: number) => boolean): boolean {
    const firsts = (this.#firsts ??= firstUnitsOf(this.#fingerprints));
    const count = units[start]!;
    for (let row = 0; row < count; row++) {
      const first = units[start + 1 + row]!;
      if ((firsts[first >>> 5]! & (1 << first)) === 0) continue;
      for (let at = 0; at < this.#fingerprints.length; at += fingerprintUnits)
        if (this.#isInRow(at, units, start, row) && accepts(row)) return true;
    }
    return false;
  }

  #isInRow(at: number, units: Uint16Array, start: number, row: number): boolean {
    const fingerprints = this.#fingerprints;
    if (units[start + 1 + row] !== fingerprints[at]) return false;
    const rest = start + 1 + units[start]! + row * restUnits;
    for (let unit = 0; unit < restUnits; unit++) if (units[rest + unit] !== fingerprints[at + 1 + unit]) return false;
    return true;
  }
}

function firstUnitsOf(fingerprints: Uint16Array): Int32Array {
  const bits = new Int32Array(2 ** 16 / 32);
  for (let at = 0; at < fingerprints.length; at += fingerprintUnits)
    bits[fingerprints[at]! >>> 5]! |= 1 << fingerprints[at]!;
  return bits;
}

function fingerprintsOf(texts: readonly string[]): Uint16Array {
  const units = new Uint16Array(texts.length * fingerprintUnits);
  for (let index = 0; index < texts.length; index++) writeFingerprint(texts[index]!, units, index * fingerprintUnits);
  return units;
}
