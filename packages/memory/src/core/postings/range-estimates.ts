import { rangeSize } from './count-column.js';
import { wasmModule } from '../web-assembly.js';

/** A term with its count in each memory, and its share of a match. Memories beyond the end do not contain it. */
export interface WeighedCounts {
  readonly counts: Uint8Array;
  readonly share: number;
}

/** The length factor of a memory is `least + perWord · words`. `least` is not below 0.0001. */
export interface Lengths {
  readonly words: Uint16Array;
  readonly least: number;
  readonly perWord: number;
}

/**
 * Writes an upper bound for each range: the largest sum of share · count / (count + length factor) of its memories, and
 * a few millionths more. It is 0 only if none of them has a term. All memories are read, four at a time with 32-bit
 * floats, which takes a quarter of a nanosecond for each memory and term. Returns false where WebAssembly cannot do that.
 */
export function estimateRanges(terms: readonly WeighedCounts[], lengths: Lengths, bounds: Float64Array): boolean {
  const shared = (made ??= { shared: share() }).shared;
  if (shared === undefined || terms.length === 0 || terms.length > termsMax) return false;
  const { estimate, words, counts, shares, results } = shared;
  // All numbers are positive, so each rounding changes a sum by at most 2^-24 of it. There is one for each term, and
  // fewer than 16 within a term. This is twice as much.
  const margin = 1 + (terms.length + 16) * 2 ** -23;
  for (const [at, { share }] of terms.entries()) shares[at] = Math.max(shareMin, share) * margin;
  const sharesEnd = shares.byteOffset + 4 * terms.length;
  for (let from = 0; from < bounds.length * rangeSize; from += chunk) {
    const to = Math.min(from + chunk, bounds.length * rangeSize);
    words.set(lengths.words.subarray(from, to));
    for (const [at, term] of terms.entries()) {
      const part = term.counts.subarray(from, to);
      counts.set(part, at * stride);
      if (part.length < to - from) counts.fill(0, at * stride + part.length, at * stride + to - from);
    }
    const ranges = (to - from) / rangeSize;
    estimate(
      words.byteOffset,
      counts.byteOffset,
      stride,
      shares.byteOffset,
      sharesEnd,
      results.byteOffset,
      results.byteOffset + 8 * ranges,
      lengths.least,
      lengths.perWord,
    );
    bounds.set(results.subarray(0, ranges), from / rangeSize);
  }
  return true;
}

/** With less, a weight could be too small for a 32-bit float. */
const shareMin = 1e-20;
/** Twice the words of a cue. A space seldom has half as many common terms. */
const termsMax = 64;
/** Memories that are copied to the module at a time. They stay in the caches of the processor. */
const chunk = 16_384;
/** From the counts of a term to those of the next. With a power of two, they would compete for a place in the caches. */
const stride = chunk + 64;

/** All recalls share the module and its memory. They are made for the first recall that needs them. */
let made: { readonly shared: ReturnType<typeof share> } | undefined;

function share() {
  const sharesAt = 8 * (chunk / rangeSize);
  const wordsAt = sharesAt + 4 * termsMax;
  const countsAt = wordsAt + 2 * chunk;
  const instance = instantiate(countsAt + termsMax * stride);
  return (
    instance && {
      estimate: instance.run,
      results: new Float64Array(instance.memory, 0, chunk / rangeSize),
      shares: new Float32Array(instance.memory, sharesAt, termsMax),
      words: new Uint16Array(instance.memory, wordsAt, chunk),
      counts: new Uint8Array(instance.memory, countsAt, termsMax * stride),
    }
  );
}

/** The four quarters of a range. */
const quarters = [0, 1, 2, 3];
const each = (code: (quarter: number) => string): string => quarters.map(code).join(' ');
const advance = (address: string, by: number): string => `get ${address}  i32.const ${by}  i32.add  set ${address}`;
/** The larger of `most` and of `most` with its four numbers in this order. */
const largerIn = (...order: number[]): string => `
  get most  get most  get most
  i8x16.shuffle ${order.flatMap((lane) => [0, 1, 2, 3].map((byte) => 4 * lane + byte)).join(' ')}
  f32x4.pmax  set most`;

const instantiate = wasmModule({
  parameters: {
    ...{ words: 'i32', counts: 'i32', stride: 'i32', shares: 'i32', sharesEnd: 'i32' },
    ...{ results: 'i32', resultsEnd: 'i32', least: 'f32', perWord: 'f32' },
  },
  variables: {
    i32: ['countsOfTerm', 'shareOfTerm'],
    v128: ['zero', 'share', 'eight', 'four', 'most', ...quarters.flatMap((q) => [`length${q}`, `sum${q}`])],
  },
  code: `
    loop
      ${each(
        (q) => `
      get words  v128.load16x4_u ${8 * q}  f32x4.convert_i32x4_s
      get perWord  f32x4.splat  f32x4.mul  get least  f32x4.splat  f32x4.add  set length${q}
      get zero  set sum${q}`,
      )}
      get counts  set countsOfTerm
      get shares  set shareOfTerm
      loop
        get shareOfTerm  v128.load32_splat 0  set share
        ${each(
          (q) => `
        ${q % 2 === 0 ? `get countsOfTerm  v128.load8x8_u ${4 * q}  set eight` : ''}
        get eight  i32x4.extend_${q % 2 === 0 ? 'low' : 'high'}_i16x8_u  f32x4.convert_i32x4_s  tee four
        get four  get length${q}  f32x4.add  f32x4.div
        get share  f32x4.mul  get sum${q}  f32x4.add  set sum${q}`,
        )}
        get countsOfTerm  get stride  i32.add  set countsOfTerm
        ${advance('shareOfTerm', 4)}
        get shareOfTerm  get sharesEnd  i32.lt_u  br_if 0
      end
      get sum0  get sum1  f32x4.pmax  get sum2  get sum3  f32x4.pmax  f32x4.pmax  set most
      ${largerIn(2, 3, 0, 1)}
      ${largerIn(1, 0, 3, 2)}
      get results  get most  f32x4.extract_lane 0  f64.promote_f32  f64.store 0
      ${advance('words', 32)}  ${advance('counts', 16)}  ${advance('results', 8)}
      get results  get resultsEnd  i32.lt_u  br_if 0
    end`,
});
