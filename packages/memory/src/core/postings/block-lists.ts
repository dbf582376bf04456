import { offsetOf, sliceClassFor, type Slices } from './slices.js';

const blockClass = 11;
const blockMax = 1 << blockClass;
/** A list that grows at its end leaves this much in each block, so that the reuse of ordinals seldom splits one. */
const blockFill = blockMax - blockMax / 16;

/** The words of a block in its directory: a lower bound of its postings, its address, and the number of its postings. */
type Block = readonly [low: number, address: number, fill: number];
const [addressAt, fillAt, blockWords] = [1, 2, 3];

export type RunVisitor = (words: Uint32Array, from: number, to: number) => void;

/**
 * Long posting lists, in blocks that each hold one range of ordinals. So a search reads the columns of nearby memories
 * together, however often ordinals were reused. The postings within a block have no order.
 *
 * A list is the address of its directory, which a change may move. That has twice the number of blocks plus 1, and then the
 * blocks from the highest range down. Two neighbours together fill more than half a block, so the directory fits into a slice.
 */
export class BlockLists {
  readonly #slices: Slices;

  constructor(slices: Slices) {
    this.#slices = slices;
  }

  /** Tells a directory from a slice of a chain, which begins with an even address. */
  isList(address: number): boolean {
    return (this.#slices.pageOf(address)[offsetOf(address)]! & 1) === 1;
  }

  /** Sorts the postings. */
  create(postings: Uint32Array): number {
    return this.#directoryOf(this.#blocksOf(postings.sort(), 0, blockFill));
  }

  add(list: number, posting: number): number {
    const directory = this.#slices.pageOf(list);
    const first = offsetOf(list) + 1;
    const at = posting >= directory[first]! ? first : blockOf(directory, first, posting);
    const address = directory[at + addressAt]!;
    const fill = ++directory[at + fillAt]!;
    this.#slices.pageOf(address)[offsetOf(address) + fill - 1] = posting;
    return fill < blockMax ? list : this.#divide(list, at, at === first ? blockFill : blockMax / 2);
  }

  /** @param isGone 1 for each ordinal to remove. At least one posting must remain. */
  removeAll(list: number, isGone: Uint8Array): number {
    const kept: Block[] = [];
    for (const [low, address, used] of this.#takeDirectory(list)) {
      const fill = this.#compact(address, used, isGone);
      const [, aboveAddress = 0, aboveFill = 0] = kept.at(-1) ?? [];
      const joins = kept.length > 0 && (fill === 0 || aboveFill === 0 || fill + aboveFill <= blockMax / 2);
      if (!joins) {
        kept.push([low, address, fill]);
        continue;
      }
      const postings = this.#slices.pageOf(address).subarray(offsetOf(address), offsetOf(address) + fill);
      this.#slices.pageOf(aboveAddress).set(postings, offsetOf(aboveAddress) + aboveFill);
      this.#slices.free(address, blockClass);
      kept[kept.length - 1] = [low, aboveAddress, aboveFill + fill];
    }
    return this.#directoryOf(kept);
  }

  eachRun(list: number, visit: RunVisitor): void {
    const directory = this.#slices.pageOf(list);
    for (let at = offsetOf(list) + 1, left = directory[at - 1]! >>> 1; left > 0; left--, at += blockWords) {
      const address = directory[at + addressAt]!;
      visit(this.#slices.pageOf(address), offsetOf(address), offsetOf(address) + directory[at + fillAt]!);
    }
  }

  free(list: number): void {
    for (const [, address] of this.#takeDirectory(list)) this.#slices.free(address, blockClass);
  }

  /** Returns how many postings the block has left. */
  #compact(address: number, fill: number, isGone: Uint8Array): number {
    const words = this.#slices.pageOf(address);
    const first = offsetOf(address);
    let end = first;
    for (let at = first; at < first + fill; at++) {
      const posting = words[at]!;
      words[end] = posting;
      end += 1 - isGone[posting >>> 8]!;
    }
    words.fill(0, end, first + fill);
    return end - first;
  }

  /** Replaces the block at this place of the directory's page by blocks of `fill` postings. */
  #divide(list: number, at: number, fill: number): number {
    const blocks = this.#takeDirectory(list);
    const number = (at - offsetOf(list) - 1) / blockWords;
    const [low, address] = blocks[number]!;
    divided.set(this.#slices.pageOf(address).subarray(offsetOf(address), offsetOf(address) + blockMax));
    this.#slices.free(address, blockClass);
    blocks.splice(number, 1, ...this.#blocksOf(sorted(divided), low, fill));
    return this.#directoryOf(blocks);
  }

  #blocksOf(ascending: Uint32Array, low: number, fill: number): Block[] {
    const blocks: Block[] = [];
    for (let from = 0; from < ascending.length; from += fill) {
      const postings = ascending.subarray(from, from + fill);
      const address = this.#slices.allocate(blockClass);
      this.#slices.pageOf(address).set(postings, offsetOf(address));
      blocks.unshift([from === 0 ? low : (postings[0]! & ~0xff) >>> 0, address, postings.length]);
    }
    return blocks;
  }

  #directoryOf(blocks: readonly Block[]): number {
    const list = this.#slices.allocate(sliceClassFor(1 + blockWords * blocks.length));
    const directory = this.#slices.pageOf(list);
    let at = offsetOf(list);
    directory[at++] = 2 * blocks.length + 1;
    for (const block of blocks) for (const word of block) directory[at++] = word;
    return list;
  }

  /** Frees the directory, but not its blocks. */
  #takeDirectory(list: number): Block[] {
    const directory = this.#slices.pageOf(list);
    const blocks: Block[] = [];
    for (let at = offsetOf(list) + 1, left = directory[at - 1]! >>> 1; left > 0; left--, at += blockWords)
      blocks.push([directory[at]!, directory[at + addressAt]!, directory[at + fillAt]!]);
    this.#slices.free(list, sliceClassFor(1 + blockWords * blocks.length));
    return blocks;
  }
}

const divided = new Uint32Array(blockMax);

/** The place of the block whose range has the posting. */
function blockOf(directory: Uint32Array, first: number, posting: number): number {
  let low = 0;
  for (let high = (directory[first - 1]! >>> 1) - 1; low < high;) {
    const middle = (low + high) >>> 1;
    if (posting >= directory[first + blockWords * middle]!) high = middle;
    else low = middle + 1;
  }
  return first + blockWords * low;
}

/** Postings arrive in order until memories are removed. */
function sorted(postings: Uint32Array): Uint32Array {
  for (let at = 1; at < postings.length; at++) if (postings[at]! < postings[at - 1]!) return postings.sort();
  return postings;
}
