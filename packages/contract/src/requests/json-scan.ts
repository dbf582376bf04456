import { memoryLimits } from '@engram/memory/internal/core';
import { EngramError } from '@engram/kernel';

/** The meaning of each byte for the structure of the text. Most bytes have none. */
const plain = 0,
  quote = 1,
  comma = 2,
  colon = 3,
  opening = 4,
  closing = 5;
const meaning = new Uint8Array(256);
for (const [characters, means] of [
  ['"', quote],
  [',', comma],
  [':', colon],
  ['[{', opening],
  [']}', closing],
] as const)
  for (const character of characters) meaning[character.charCodeAt(0)] = means;
const doubleQuote = 0x22;
const backslash = 0x5c;

/**
 * The most structure that a memory can have. Each comma and bracket stands for a value and each colon for a key.
 * Each of them uses at least two bytes of the metadata limit.
 */
export const jsonWeightMax =
  memoryLimits.metadataBytesMax + memoryLimits.embeddingDimensionsMax + memoryLimits.tagsMax + 64;
/** A key costs more time to parse than a value, and more of the metadata limit. */
const keyWeight = 3;
/**
 * Far more than a memory can have. Smaller excess is reported by the later checks, which name the part that is
 * nested too deeply.
 */
export const jsonLevelsMax = 10_000;

/**
 * Scans the structure of one JSON value without parsing it, in steps. Parsing takes a hundred times as long and
 * cannot be interrupted. The scan does not check whether the text is valid. The parser never reads past the scanned
 * part, because it stops at the first syntax error.
 */
export class JsonScan {
  /** The position at which the scan continues. After the end of the value, the position of that end. */
  at: number;
  readonly #bytes: Uint8Array;
  #weight = 0;
  #level = 0;
  #deepest = 0;
  #isInString = false;

  constructor(bytes: Uint8Array, start = 0) {
    this.#bytes = bytes;
    this.at = start;
  }

  /**
   * Scans `count` more bytes. Returns true at the end of the value: at a comma or bracket that does not belong to
   * it, or at the end of the text.
   */
  advance(count: number): boolean {
    const bytes = this.#bytes;
    const end = Math.min(this.at + count, bytes.length);
    let at = this.at;
    while (at < end) {
      if (this.#isInString) {
        while (at < end && bytes[at] !== doubleQuote) at += bytes[at] === backslash ? 2 : 1;
        if (at >= end) break;
        this.#isInString = false;
        at += 1;
        continue;
      }
      const means = meaning[bytes[at]!];
      if (means !== plain) {
        if (this.#level === 0 && (means === comma || means === closing)) {
          this.at = at;
          return true;
        }
        if (means === quote) this.#isInString = true;
        else if (means === closing) this.#level -= 1;
        else this.#weight += means === colon ? keyWeight : 1;
        if (means === opening && ++this.#level > this.#deepest) this.#deepest = this.#level;
      }
      at += 1;
    }
    this.at = at;
    return at >= bytes.length;
  }

  /** Why the value must not be parsed, according to the part that was scanned. */
  get complaint(): EngramError | undefined {
    if (this.#deepest > jsonLevelsMax) return tooMuch(`is nested deeper than ${jsonLevelsMax} levels`);
    if (this.#weight > jsonWeightMax) return tooMuch('has more values and keys than any memory or cue can have');
    return undefined;
  }
}

function tooMuch(complaint: string): EngramError {
  return new EngramError('invalid_argument', `the body ${complaint}`, {
    hint: 'Send fewer dimensions, tags or metadata; a long text belongs in content.',
  });
}
