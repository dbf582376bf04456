import { notARecord, replacedTree, type Change } from '../map-trees.js';
import { Timetable } from './timetable.js';
import { deadlineOf, serialOf, writerOf } from './write-text.js';

/** Where a block is. Bit `i` of a block above level 0 stands for a full block of the level below. */
interface Place {
  /** The writer, followed by `x` for its sets with a deadline, which it counts apart. */
  readonly series: string;
  readonly level: number;
  readonly index: number;
}

interface Block extends Place {
  bits: bigint;
  /** The latest deadline of its sets, after which none of them can return. 0 for never. */
  until: number;
}

const blockSize = 256;
const fullBits = (1n << BigInt(blockSize)) - 1n;
/** Enough for every serial number that a write can have. */
const levels = 7;

const keyOf = ({ series, level, index }: Place): string => `${series} ${level} ${index}`;
const bitOf = (number: number): bigint => 1n << BigInt(number % blockSize);
const seriesOf = (text: string): string => (deadlineOf(text) === 0 ? writerOf(text) : `${writerOf(text)}x`);

/**
 * The serial numbers of the sets that a later write has replaced. They outlast tombstones, and tell a deleted value from one that
 * has never been seen, however long its holder was away. They are bitmaps, and a full one becomes a bit of the next level. So
 * their size follows the live keys and the writers, and not the number of writes.
 */
export class ReplacedWrites {
  readonly #changed: (change: Change) => void;
  readonly #blocks = new Map<string, Block>();
  readonly #deadlines = new Timetable();
  #nowMs = 0;

  constructor(changed: (change: Change) => void) {
    this.#changed = changed;
  }

  keys(): IterableIterator<string> {
    return this.#blocks.keys();
  }

  textOf(key: string): string | undefined {
    const block = this.#blocks.get(key);
    return block && `["${block.bits.toString(16)}",${block.until}]`;
  }

  has(text: string): boolean {
    return this.#covers(seriesOf(text), 0, serialOf(text));
  }

  add(text: string): void {
    const serial = serialOf(text);
    const place = { series: seriesOf(text), level: 0, index: Math.floor(serial / blockSize) };
    this.#include(place, bitOf(serial), deadlineOf(text));
  }

  merge(key: string, text: string): void {
    const [, series, level, index] = /^([\da-z]{10}x?) ([0-6]) (0|[1-9]\d{0,14})$/.exec(key) ?? [];
    const [, bits, until] = /^\["([\da-f]{1,64})",(\d{1,16})\]$/.exec(text) ?? [];
    if (series === undefined || bits === undefined) throw notARecord(text);
    this.#include({ series, level: Number(level), index: Number(index) }, BigInt(`0x${bits}`), Number(until));
  }

  advance(nowMs: number): void {
    this.#nowMs = nowMs;
    while (this.#deadlines.next <= nowMs) for (const key of this.#deadlines.first()) this.#drop(key);
  }

  /** Whether the bit with this number is set in this level, or stood for in a higher one. */
  #covers(series: string, lowest: number, first: number): boolean {
    let number = first;
    for (let level = lowest; level < levels; level++) {
      const index = Math.floor(number / blockSize);
      const bits = this.#blocks.get(keyOf({ series, level, index }))?.bits ?? 0n;
      if ((bits & bitOf(number)) !== 0n) return true;
      number = index;
    }
    return false;
  }

  #include(place: Place, bits: bigint, until: number): void {
    if (until !== 0 && until <= this.#nowMs) return;
    const { series, level, index } = place;
    const key = keyOf(place);
    const known = this.#blocks.get(key);
    if (!known && this.#covers(series, level + 1, index)) return;
    const block = known ?? { series, level, index, bits: 0n, until: 0 };
    const added = bits & ~block.bits;
    if (added === 0n && until <= block.until) return;
    this.#blocks.set(key, block);
    block.bits |= added;
    if (until > block.until) {
      this.#deadlines.remove(block.until, key);
      this.#deadlines.add(until, key);
      block.until = until;
    }
    // Every process that has seen both writes comes to the same bits.
    this.#changed({ tree: replacedTree, key, isQuiet: true });
    if (level > 0) this.#dropBelow(place, added);
    if (block.bits !== fullBits || level === levels - 1) return;
    this.#include({ series, level: level + 1, index: Math.floor(index / blockSize) }, bitOf(index), block.until);
  }

  /** Drops the blocks that these bits stand for. */
  #dropBelow({ series, level, index }: Place, bits: bigint): void {
    if (level === 1) {
      for (let bit = 0; bit < blockSize; bit++)
        if ((bits & bitOf(bit)) !== 0n) this.#drop(keyOf({ series, level: 0, index: index * blockSize + bit }));
      return;
    }
    for (const [key, block] of this.#blocks)
      if (block.series === series && this.#covers(series, block.level + 1, block.index)) this.#drop(key);
  }

  #drop(key: string): void {
    const block = this.#blocks.get(key);
    if (!block) return;
    this.#blocks.delete(key);
    this.#deadlines.remove(block.until, key);
    this.#changed({ tree: replacedTree, key, isDropped: true });
  }
}
