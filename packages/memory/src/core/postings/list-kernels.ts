/** The two loops that see every posting of a cue, in WebAssembly and in JavaScript. They use only integers, so both agree. */
import { countIn, ordinalIn } from './postings.js';
import { wasmFunctions } from '../web-assembly.js';

/** No run of a posting list is longer. */
export const runMax = 4_096;

/** The memory begins with `run` and `chosen`. */
const chosenAt = 4 * (runMax + 1);
const lastEntriesAt = 2 * chosenAt;

/** The columns of `ListedPostings`, which describes them, in one memory. */
export class ListKernels {
  readonly lastEntries: Int32Array;
  readonly postings: Uint32Array;
  readonly previous: Int32Array;
  readonly sums: Int32Array;
  readonly lists: Uint16Array;
  /** What `choose` has found. */
  readonly chosen: Int32Array;
  /** A run of postings on its way into the module. */
  readonly #run: Uint32Array;
  readonly #postingsAt: number;
  readonly #fast: ReturnType<typeof instantiate>;

  /** Pages that are never used take no physical memory. */
  constructor(ordinals: number, entries: number, usesWebAssembly = true) {
    const bytes = lastEntriesAt + 4 * (ordinals + 4 * entries);
    this.#fast = usesWebAssembly ? instantiate(bytes) : undefined;
    const memory = this.#fast?.memory ?? new ArrayBuffer(bytes);
    const behind = ({ byteOffset, byteLength }: Int32Array | Uint32Array): number => byteOffset + byteLength;
    this.#run = new Uint32Array(memory, 0, runMax + 1);
    this.chosen = new Int32Array(memory, chosenAt, runMax + 1);
    this.lastEntries = new Int32Array(memory, lastEntriesAt, ordinals);
    this.postings = new Uint32Array(memory, behind(this.lastEntries), entries);
    this.#postingsAt = this.postings.byteOffset;
    this.previous = new Int32Array(memory, behind(this.postings), entries);
    this.sums = new Int32Array(memory, behind(this.previous), entries);
    this.lists = new Uint16Array(memory, behind(this.sums), entries);
  }

  /** Makes entries of `run[from]` up to but not including `run[to]`, beginning with this one. */
  link(run: Uint32Array, from: number, to: number, entry: number, base: number, weight: number): void {
    const { lastEntries, postings, previous, sums } = this;
    if (this.#fast !== undefined && to - from >= fastFrom) {
      // V8 copies shared memory byte by byte, unless both sides are equally far from a multiple of 8.
      const shift = (run.byteOffset / 4 + from) & 1;
      this.#run.set(run.subarray(from, to), shift);
      return this.#fast.link(
        4 * shift,
        4 * (shift + to - from),
        entry,
        base,
        weight,
        lastEntriesAt,
        this.#postingsAt,
        4 * postings.length,
      );
    }
    for (let at = from; at < to; at++, entry++) {
      const posting = run[at]!;
      const before = Math.max(0, lastEntries[ordinalIn(posting)]! - base);
      lastEntries[ordinalIn(posting)] = base + entry;
      postings[entry] = posting;
      previous[entry] = before;
      sums[entry] = sums[before]! + weight * countIn(posting);
    }
  }

  /** Of up to `runMax` entries, finds those whose sum is at least `least`. Returns their number. */
  choose(from: number, to: number, least: number): number {
    const { sums, chosen } = this;
    if (this.#fast !== undefined && from < to) {
      this.#fast.choose(from, to, least, this.#postingsAt + 8 * sums.length, chosenAt, chosenAt + 4 * runMax);
      return chosen[runMax]!;
    }
    let count = 0;
    for (let entry = from; entry < to; entry++) if (sums[entry]! >= least) chosen[count++] = entry;
    return count;
  }
}

/** A shorter run is linked in less time than it takes to copy it. */
const fastFrom = 16;

const advance = (variable: string, by: number): string => `get ${variable}  i32.const ${by}  i32.add  set ${variable}`;
/** The address of a 32-bit word, whose index is on the stack. */
const inColumn = (column: string): string => `i32.const 2  i32.shl  get ${column}  i32.add`;

const instantiate = wasmFunctions({
  link: {
    parameters: {
      ...{ run: 'i32', runEnd: 'i32', entry: 'i32', base: 'i32', weight: 'i32' },
      ...{ lastEntries: 'i32', postings: 'i32', columnBytes: 'i32' },
    },
    variables: { i32: ['previous', 'sums', 'posting', 'address', 'last', 'before'] },
    code: `
      get postings  get columnBytes  i32.add  tee previous  get columnBytes  i32.add  set sums
      loop
        get run  i32.load 0  tee posting
        i32.const 8  i32.shr_u  ${inColumn('lastEntries')}  tee address  i32.load 0  set last
        get address  get base  get entry  i32.add  i32.store 0
        get last  get base  i32.sub  get last  get base  i32.ge_u  i32.mul  set before
        get entry  ${inColumn('postings')}  get posting  i32.store 0
        get entry  ${inColumn('previous')}  get before  i32.store 0
        get entry  ${inColumn('sums')}
        get before  ${inColumn('sums')}  i32.load 0
        get posting  i32.const 255  i32.and  get weight  i32.mul  i32.add  i32.store 0
        ${advance('entry', 1)}  ${advance('run', 4)}
        get run  get runEnd  i32.lt_u  br_if 0
      end`,
  },
  choose: {
    parameters: { entry: 'i32', entryEnd: 'i32', least: 'i32', sums: 'i32', chosen: 'i32', result: 'i32' },
    variables: { i32: ['count'] },
    code: `
      loop
        get entry  ${inColumn('sums')}  i32.load 0  get least  i32.ge_u
        if
          get count  ${inColumn('chosen')}  get entry  i32.store 0
          ${advance('count', 1)}
        end
        ${advance('entry', 1)}
        get entry  get entryEnd  i32.lt_u  br_if 0
      end
      get result  get count  i32.store 0`,
  },
});
