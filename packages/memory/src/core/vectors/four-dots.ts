import { wasmModule } from '../web-assembly.js';

/**
 * The dot products of a cue with four vectors at once, as a WebAssembly module.
 * Each product is the same to the last bit as that of `dot` in `vector-page.ts`: two pairs of running sums with 53
 * bits. Four sums at a time keep the processor busy while each addition waits for the one before.
 */
export interface FourDots {
  readonly memory: ArrayBuffer;
  /**
   * Addresses in bytes: of the first component of four vectors (32-bit floats), and of the cue (64-bit floats), whose
   * length is a multiple of four. The results follow the cue: four 64-bit floats at `cueEnd`.
   */
  readonly run: (a: number, b: number, c: number, d: number, cue: number, cueEnd: number) => void;
}

/** Returns undefined where this is not possible, see `wasmModule`. */
export function fourDots(bytes: number): FourDots | undefined {
  return instantiate(bytes);
}

const vectors = ['a', 'b', 'c', 'd'];
/** For each vector the sums of its components 0 and 1, and of 2 and 3, of every four. */
const sums = vectors.flatMap((vector) => [`${vector}01`, `${vector}23`]);

const code = `
  loop
    get cue  v128.load 0   set cue01
    get cue  v128.load 16  set cue23
    ${vectors
      .map(
        (vector) => `
    get ${vector}  v128.load64_zero 0  f64x2.promote_low_f32x4  get cue01  f64x2.mul  get ${vector}01  f64x2.add  set ${vector}01
    get ${vector}  v128.load64_zero 8  f64x2.promote_low_f32x4  get cue23  f64x2.mul  get ${vector}23  f64x2.add  set ${vector}23
    get ${vector}  i32.const 16  i32.add  set ${vector}`,
      )
      .join('')}
    get cue  i32.const 32  i32.add  tee cue
    get cueEnd  i32.lt_u  br_if 0
  end
  ${vectors
    .map(
      (vector, i) => `
  get cueEnd
  get ${vector}01  f64x2.extract_lane 0  get ${vector}01  f64x2.extract_lane 1  f64.add
  get ${vector}23  f64x2.extract_lane 0  get ${vector}23  f64x2.extract_lane 1  f64.add
  f64.add  f64.store ${8 * i}`,
    )
    .join('')}`;

const instantiate = wasmModule({
  parameters: { a: 'i32', b: 'i32', c: 'i32', d: 'i32', cue: 'i32', cueEnd: 'i32' },
  variables: { v128: [...sums, 'cue01', 'cue23'] },
  code,
});
