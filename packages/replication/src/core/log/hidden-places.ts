const blockPlaces = 4_096;
const wordBits = 32;

interface Block {
  readonly firstSeq: number;
  /** How many hidden places all earlier blocks have, dropped ones included. */
  readonly before: number;
  readonly words: Uint32Array;
}

/**
 * The places of a log that hold no entry of the user, so that the entries between two positions can be counted. A consumer hides
 * every second place, so each takes one bit, and a stretch without any takes nothing.
 */
export class HiddenPlaces {
  #blocks: Block[] = [];
  /** No place after this one is hidden. */
  #last = 0;

  /** Hides a place. Those after it are no longer hidden. */
  hide(seq: number): void {
    this.showFrom(seq);
    const firstSeq = seq - (seq % blockPlaces);
    if (this.#blocks.at(-1)?.firstSeq !== firstSeq)
      this.#blocks.push({ firstSeq, before: this.#countBefore(seq), words: new Uint32Array(blockPlaces / wordBits) });
    const { words } = this.#blocks.at(-1)!;
    words[Math.floor((seq - firstSeq) / wordBits)]! |= 1 << (seq % wordBits);
    this.#last = seq;
  }

  /** No place from `seq` on is hidden: a list has filled them, or other entries have replaced them. */
  showFrom(seq: number): void {
    if (seq > this.#last) return;
    this.#last = seq - 1;
    this.#blocks.length = this.#blocksBefore(seq);
    const block = this.#blocks.at(-1);
    if (block === undefined || seq >= block.firstSeq + blockPlaces) return;
    const word = Math.floor((seq - block.firstSeq) / wordBits);
    block.words[word]! &= bitsBelow(seq % wordBits);
    block.words.fill(0, word + 1);
  }

  /** Frees the RAM of trimmed places. Counts that begin before `seq` are wrong afterwards. */
  dropBefore(seq: number): void {
    this.#blocks = this.#blocks.filter(({ firstSeq }) => firstSeq + blockPlaces > seq);
  }

  /** How many of the places from `first` to `last` are hidden. */
  count(first: number, last: number): number {
    return first > last ? 0 : this.#countBefore(last + 1) - this.#countBefore(first);
  }

  #countBefore(seq: number): number {
    const block = this.#blocks[this.#blocksBefore(seq) - 1];
    if (block === undefined) return this.#blocks[0]?.before ?? 0;
    const places = Math.min(blockPlaces, seq - block.firstSeq);
    const wholeWords = Math.floor(places / wordBits);
    let count = block.before;
    for (let word = 0; word < wholeWords; word++) count += bitCount(block.words[word]!);
    return count + bitCount((block.words[wholeWords] ?? 0) & bitsBelow(places % wordBits));
  }

  /** The number of blocks that begin before `seq`. */
  #blocksBefore(seq: number): number {
    let low = 0;
    let high = this.#blocks.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#blocks[middle]!.firstSeq < seq) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

const bitsBelow = (bit: number): number => ~(-1 << bit);

function bitCount(word: number): number {
  const pairs = word - ((word >>> 1) & 0x5555_5555);
  const nibbles = (pairs & 0x3333_3333) + ((pairs >>> 2) & 0x3333_3333);
  return Math.imul((nibbles + (nibbles >>> 4)) & 0x0f0f_0f0f, 0x0101_0101) >>> 24;
}
