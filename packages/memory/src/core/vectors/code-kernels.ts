/** The three loops over a page of codes, in WebAssembly and in JavaScript. They use only integers, so both agree. */
import { sharedWasmFunctions, type WasmMemory } from '../web-assembly.js';

/** A plane has the sign of one component for all vectors of a page. The kernels read this many of its bits at a time. */
export const blockSize = 128;
/** A pass over a page adds so many planes, of which every second one is inverted. */
export const planesPerPass = 16;

/** All parameters but `width`, `low` and `high` are addresses in `memory`. */
export interface CodeKernels {
  readonly memory: ArrayBufferLike;
  /** Only in WebAssembly. */
  readonly handle?: WasmMemory;
  /**
   * For each vector of whole blocks, writes a weighted sum of its signs in 16 bits. The plan lists the addresses of
   * planes, in whole passes. Those before `heavyEnd` count twice.
   */
  sumSigns(plan: number, heavyEnd: number, planEnd: number, sums: number, sumsEnd: number): void;
  /** Of whole blocks of 16-bit values, the places of those in `[low, high)`. The word before `places` receives their count. */
  select(values: number, valuesEnd: number, low: number, high: number, places: number): void;
  /** For each place, the dot product of its 4-bit levels with the 16-bit components of the cue. */
  sumLevels(places: number, placesEnd: number, levels: number, width: number, cue: number, sums: number): void;
}

/** Returns undefined where WebAssembly is not possible, see `wasmModule`. @param memory Its bytes, or a `handle`. */
export function fastKernels(memory: number | WasmMemory): CodeKernels | undefined {
  return instantiate(memory);
}

export function plainKernels(memory: ArrayBufferLike): CodeKernels {
  const shorts = new Uint16Array(memory);
  const signedShorts = new Int16Array(memory);
  const words = new Int32Array(memory);
  return {
    memory,
    sumSigns(plan, heavyEnd, planEnd, sums, sumsEnd) {
      shorts.fill(0, sums / 2, sumsEnd / 2);
      for (let list = plan; list < planEnd; list += 32) {
        const weight = list < heavyEnd ? 2 : 1;
        for (let at = 0, first = sums / 2; first < sumsEnd / 2; at += blockSize / 8, first += blockSize)
          addPlanes(words, at, list / 4, weight, shorts, first);
      }
    },
    select(values, valuesEnd, low, high, places) {
      let count = 0;
      for (let first = values / 2, at = first; at < valuesEnd / 2; at++)
        if (shorts[at]! >= low && shorts[at]! < high) words[places / 4 + count++] = at - first;
      words[places / 4 - 1] = count;
    },
    sumLevels(places, placesEnd, levels, width, cue, sums) {
      for (let i = 0; i < (placesEnd - places) / 4; i++) {
        let sum = 0;
        let at = levels / 2 + (words[places / 4 + i]! * width) / 4;
        for (let group = cue / 2; group < cue / 2 + width; group += 32) {
          for (let component = group; component < group + 8; component++) {
            const four = shorts[at++]!;
            sum +=
              (four & 15) * signedShorts[component]! +
              ((four >> 4) & 15) * signedShorts[component + 8]! +
              ((four >> 8) & 15) * signedShorts[component + 16]! +
              (four >> 12) * signedShorts[component + 24]!;
          }
        }
        words[sums / 4 + i] = sum;
      }
    },
  };
}

/** Adds eight planes. Each four bits of a word count for one vector, whose place in the block is 8 · bit + 16-bit lane. */
function addPlanes(
  words: Int32Array,
  block: number,
  list: number,
  weight: number,
  sums: Uint16Array,
  first: number,
): void {
  for (let word = 0; word < 4; word++) {
    for (let bit = 0; bit < 4; bit++) {
      let counts = 0;
      for (let i = 0; i < 8; i++)
        counts = (counts + (((words[((block + words[list + i]!) >> 2) + word]! ^ -(i & 1)) >>> bit) & 0x1111_1111)) | 0;
      for (let k = 0; k < 8; k++)
        sums[first + 8 * (bit + 4 * (k & 3)) + 2 * word + (k >> 2)]! += weight * ((counts >>> (4 * k)) & 15);
    }
  }
}

const each = (count: number, code: (at: number) => string): string =>
  Array.from({ length: count }, (_, at) => code(at)).join('\n');
const advance = (address: string, by: number): string => `get ${address}  i32.const ${by}  i32.add  set ${address}`;
const repeatBelow = (address: string, end: string): string => `get ${address}  get ${end}  i32.lt_u  br_if 0`;

/**
 * Until the last pass, the 128 sums of a block are held as planes too: the first 16 bytes have the lowest bit of each. Adding a plane
 * then takes five instructions (carry-save adders: Muła, Kurz & Lemire 2018). The weights of 4 096 components sum to less than 2^12.
 */
const sumBits = 12;
const passBits = Math.log2(planesPerPass);

/**
 * Adds 2^(level + 1) planes of the pass to the bits up to `level`, and leaves their carry on the stack. It stores the bits early:
 * without a store between them, V8 puts all loads first and runs out of registers.
 */
function addToLevel(level: number, first: number): string {
  const half = (at: number): string =>
    level > 0
      ? addToLevel(level - 1, at)
      : `get inPlane  get plan  i32.load ${4 * at}  i32.add  v128.load 0  ${at % 2 === 1 ? 'get ones  v128.xor' : ''}`;
  return `${half(first)}  ${half(first + 2 ** level)}  set b  tee a  get b  v128.xor  set either
    get a  get b  v128.and  get either  get bit${level}  v128.and  v128.or
    get either  get bit${level}  v128.xor  set bit${level}
    ${level === 0 ? '' : storeBit(level)}`;
}

const loadBit = (bit: number): string => `get bits  v128.load ${16 * bit}  set bit${bit}`;
const storeBit = (bit: number): string => `get bits  get bit${bit}  v128.store ${16 * bit}`;
const carryTo = (bit: number): string => `${loadBit(bit)}
  tee a  get bit${bit}  v128.and  get a  get bit${bit}  v128.xor  set bit${bit}  ${storeBit(bit)}`;

/** Transposes 16 × 16 bits in each 16-bit lane, by swapping ever smaller squares. */
const transpose = [0x00ff, 0x0f0f, 0x3333, 0x5555]
  .map((mask, stage) => {
    const step = 8 >> stage;
    const swap = (low: number): string => `
      get bit${low}  i32.const ${step}  i16x8.shr_u  get bit${low + step}  v128.xor  get b  v128.and  tee a
      get bit${low + step}  v128.xor  set bit${low + step}
      get a  i32.const ${step}  i16x8.shl  get bit${low}  v128.xor  set bit${low}`;
    return `i32.const ${mask}  i16x8.splat  set b  ${each(16, (low) => ((low & step) === 0 ? swap(low) : ''))}`;
  })
  .join('\n');

const instantiate = sharedWasmFunctions({
  sumSigns: {
    parameters: { plan: 'i32', heavyEnd: 'i32', planEnd: 'i32', sums: 'i32', sumsEnd: 'i32' },
    variables: {
      i32: ['inPlane', 'bits'],
      v128: ['ones', 'a', 'b', 'either', ...Array.from({ length: 16 }, (_, bit) => `bit${bit}`)],
    },
    code: `
      ;; Clears the sums, which JavaScript does slowly in shared memory.
      get sums  set bits
      loop
        ${each(16, storeBit)}
        ${advance('bits', 2 * blockSize)}  ${repeatBelow('bits', 'sumsEnd')}
      end
      get ones  v128.not  set ones
      loop
        i32.const 0  set inPlane
        ;; A pass that counts twice begins at the second bit.
        get sums  get plan  get heavyEnd  i32.lt_u  i32.const 4  i32.shl  i32.add  set bits
        loop
          ${each(passBits, loadBit)}
          ${addToLevel(passBits - 1, 0)}  ${storeBit(0)}
          ${each(sumBits - passBits, (i) => carryTo(passBits + i))}  set a
          ${advance('inPlane', blockSize / 8)}  ${advance('bits', 2 * blockSize)}  ${repeatBelow('bits', 'sumsEnd')}
        end
        ${advance('plan', 4 * planesPerPass)}  ${repeatBelow('plan', 'planEnd')}
      end
      get sums  set bits
      loop
        ${each(16, loadBit)}  ${transpose}  ${each(16, storeBit)}
        ${advance('bits', 2 * blockSize)}  ${repeatBelow('bits', 'sumsEnd')}
      end`,
  },
  select: {
    parameters: { values: 'i32', valuesEnd: 'i32', low: 'i32', high: 'i32', places: 'i32' },
    variables: { i32: ['to', 'first', 'bits'], v128: ['lows', 'spans'] },
    code: `
      get low  i16x8.splat  set lows
      get high  get low  i32.sub  i16x8.splat  set spans
      get places  set to
      loop
        ${each(
          2,
          (half) => `
        ${each(2, (eight) => `get values  v128.load ${32 * half + 16 * eight}  get lows  i16x8.sub  get spans  i16x8.lt_u`)}
        i8x16.narrow_i16x8_s  i8x16.bitmask`,
        )}
        i32.const 16  i32.shl  i32.or  tee bits
        if
          loop
            get to  get first  get bits  i32.ctz  i32.add  i32.store 0
            ${advance('to', 4)}
            get bits  get bits  i32.const 1  i32.sub  i32.and  tee bits  br_if 0
          end
        end
        ${advance('first', 32)}  ${advance('values', 64)}  ${repeatBelow('values', 'valuesEnd')}
      end
      get places  i32.const 4  i32.sub  get to  get places  i32.sub  i32.const 2  i32.shr_u  i32.store 0`,
  },
  sumLevels: {
    parameters: { places: 'i32', placesEnd: 'i32', levels: 'i32', width: 'i32', cue: 'i32', sums: 'i32' },
    variables: { i32: ['rowBytes', 'at', 'atEnd', 'group', 'touched'], v128: ['zero', 'mask', 'four', 'sum'] },
    code: `
      get width  i32.const 1  i32.shr_u  set rowBytes
      i32.const 15  i16x8.splat  set mask
      ;; WebAssembly cannot prefetch. This short loop has many cache misses in flight at once.
      get places  set group
      loop
        get group  i32.load 0  get rowBytes  i32.mul  get levels  i32.add  tee at  get rowBytes  i32.add  set atEnd
        loop
          get touched  get at  i32.load 0  i32.or  set touched
          ${advance('at', 64)}  ${repeatBelow('at', 'atEnd')}
        end
        ${advance('group', 4)}  ${repeatBelow('group', 'placesEnd')}
      end
      get sums  get touched  i32.store 0
      loop
        get places  i32.load 0  get rowBytes  i32.mul  get levels  i32.add  tee at  get rowBytes  i32.add  set atEnd
        get cue  set group
        get zero  set sum
        loop
          get at  v128.load 0  tee four  get mask  v128.and  get group  v128.load 0  i32x4.dot_i16x8_s
          get four  i32.const 4  i16x8.shr_u  get mask  v128.and  get group  v128.load 16  i32x4.dot_i16x8_s  i32x4.add
          get four  i32.const 8  i16x8.shr_u  get mask  v128.and  get group  v128.load 32  i32x4.dot_i16x8_s
          get four  i32.const 12  i16x8.shr_u  get group  v128.load 48  i32x4.dot_i16x8_s  i32x4.add
          i32x4.add  get sum  i32x4.add  set sum
          ${advance('group', 64)}  ${advance('at', 16)}  ${repeatBelow('at', 'atEnd')}
        end
        get sums  ${each(4, (lane) => `get sum  i32x4.extract_lane ${lane}`)}  i32.add  i32.add  i32.add  i32.store 0
        ${advance('sums', 4)}  ${advance('places', 4)}  ${repeatBelow('places', 'placesEnd')}
      end`,
  },
});
