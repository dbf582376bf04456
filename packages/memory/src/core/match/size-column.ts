/**
 * Finite numbers in code units, without loss. A header has the number of rows, the width of a row, a number of decimal places and a
 * base. A row of one to three units is an offset, and means `(base + offset) / 10 ** places`. A row of four is a double.
 */
import { mix32 } from '@engram/kernel/internal/core';
import { isWithin, type Range } from './magnitude.js';

const doubleUnits = 4;
const header = { count: 0, width: 1, places: 2, base: 3, length: 3 + doubleUnits } as const;
const powersOfTen = [1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12];

const double = new Float64Array(1);
const unitsOfDouble = new Uint16Array(double.buffer);
const wordsOfDouble = new Int32Array(double.buffer);

interface Encoding {
  readonly width: number;
  readonly places: number;
  readonly base: number;
}

const asDoubles: Encoding = { width: doubleUnits, places: 0, base: 0 };

/** For the sizes of a pack, in their order. There is at least one. */
export function sizeColumn(sizes: Float64Array): Uint16Array {
  const { width, places, base } = shortestEncoding(sizes);
  const units = new Uint16Array(header.length + sizes.length * width);
  units.set([sizes.length, width, places]);
  writeDouble(base, units, header.base);
  for (let row = 0; row < sizes.length; row++) {
    const at = header.length + row * width;
    if (width === doubleUnits) writeDouble(sizes[row]!, units, at);
    else writeOffset(Math.round(sizes[row]! * powersOfTen[places]!) - base, width, units, at);
  }
  return units;
}

function shortestEncoding(sizes: Float64Array): Encoding {
  const places = powersOfTen.findIndex((power) => areWholeTimes(sizes, power));
  if (places < 0) return asDoubles;
  const power = powersOfTen[places]!;
  const base = Math.round(Math.min(...sizes) * power);
  const span = Math.round(Math.max(...sizes) * power) - base;
  const width = [1, 2, 3].find((units) => span < 2 ** (16 * units));
  return width === undefined ? asDoubles : { width, places, base };
}

function areWholeTimes(sizes: Float64Array, power: number): boolean {
  for (const size of sizes) {
    const whole = Math.round(size * power);
    if (!Number.isSafeInteger(whole) || whole / power !== size) return false;
  }
  return true;
}

function writeOffset(offset: number, width: number, units: Uint16Array, at: number): void {
  units[at] = offset;
  if (width > 1) units[at + 1] = offset / 2 ** 16;
  if (width > 2) units[at + 2] = offset / 2 ** 32;
}

function writeDouble(size: number, units: Uint16Array, at: number): void {
  double[0] = size;
  for (let unit = 0; unit < doubleUnits; unit++) units[at + unit] = unitsOfDouble[unit]!;
}

export function hashOfSize(size: number): number {
  double[0] = size;
  return mix32(mix32(wordsOfDouble[0]!) ^ wordsOfDouble[1]!);
}

/** Reads one column after the other. */
export class SizeReader {
  #units: Uint16Array = unitsOfDouble;
  #rowsStart = 0;
  #count = 0;
  #width = 0;
  #power = 1;
  #base = 0;

  open(units: Uint16Array, start: number): this {
    this.#units = units;
    this.#rowsStart = start + header.length;
    this.#count = units[start + header.count]!;
    this.#width = units[start + header.width]!;
    this.#power = powersOfTen[units[start + header.places]!]!;
    this.#base = doubleAt(units, start + header.base);
    return this;
  }

  sizeAt(row: number): number {
    const units = this.#units;
    const width = this.#width;
    const at = this.#rowsStart + row * width;
    if (width === doubleUnits) return doubleAt(units, at);
    let offset = units[at]!;
    if (width > 1) offset += units[at + 1]! * 2 ** 16;
    if (width > 2) offset += units[at + 2]! * 2 ** 32;
    return (this.#base + offset) / this.#power;
  }

  /** Whether a size is in one of the ranges. The rows and the ranges must both ascend. */
  hasSizeIn(ranges: readonly Range[]): boolean {
    const lastRow = this.#count - 1;
    const largest = this.sizeAt(lastRow);
    const stride = Math.ceil(this.#count / ranges.length);
    let row = 0;
    let size = this.sizeAt(row);
    for (const range of ranges) {
      if (isBelow(range, largest)) return false;
      if (isBelow(range, size)) {
        row = this.#firstNotBelow(range, row, stride);
        size = this.sizeAt(row);
      }
      if (isWithin(range, size)) return true;
    }
    return false;
  }

  /** The row `from` is below the range, and the last row is not. */
  #firstNotBelow(range: Range, from: number, stride: number): number {
    let below = from;
    let notBelow = Math.min(from + stride, this.#count - 1);
    while (isBelow(range, this.sizeAt(notBelow))) {
      below = notBelow;
      notBelow = Math.min(below + stride, this.#count - 1);
    }
    while (notBelow - below > 1) {
      const middle = (below + notBelow) >>> 1;
      if (isBelow(range, this.sizeAt(middle))) below = middle;
      else notBelow = middle;
    }
    return notBelow;
  }
}

function isBelow({ gt, gte }: Range, size: number): boolean {
  return size <= gt || size < gte;
}

function doubleAt(units: Uint16Array, at: number): number {
  for (let unit = 0; unit < doubleUnits; unit++) unitsOfDouble[unit] = units[at + unit]!;
  return double[0]!;
}
