/** The components of a rotated vector come in groups of this many. */
const groupSize = 32;

/** The number of components of a rotated vector. */
export function widthOf(dimension: number): number {
  return Math.ceil(dimension / groupSize) * groupSize;
}

/**
 * A fixed rotation: it keeps all cosines, and spreads each component over all others. Whatever the model, the components
 * of the result are about normally distributed, so one way of rounding fits all. It is made of sign changes and
 * Hadamard transforms (Ailon & Chazelle 2009), and gives the same bits on every machine.
 *
 * The next call overwrites the result.
 */
export function rotated(vector: Float32Array): Float64Array {
  const width = widthOf(vector.length);
  if (result.length !== width) [result, signs] = [new Float64Array(width), signsFor(3 * width)];
  result.fill(0, vector.length).set(vector);
  // A transform needs a power of two, so they take turns at both ends.
  const length = 2 ** (31 - Math.clz32(width));
  transform(result, 0, length, 0);
  transform(result, width - length, length, width);
  if (length === width) return result;
  mixHalves(result);
  transform(result, 0, length, 2 * width);
  return result;
}

let result = new Float64Array(0);
let signs: Float64Array = new Float64Array(0);

function signsFor(length: number): Float64Array {
  let state = 0x9e37_79b9;
  return Float64Array.from({ length }, () => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return state < 0 ? -1 : 1;
  });
}

function transform(values: Float64Array, from: number, length: number, firstSign: number): void {
  const end = from + length;
  const scale = 1 / Math.sqrt(length);
  for (let i = 0; i < length; i++) values[from + i]! *= scale * signs[firstSign + i]!;
  let step = 1;
  // Two stages at a time, which halves the loads and stores.
  for (; 4 * step <= length; step *= 4) {
    for (let start = from; start < end; start += 4 * step) {
      for (let i = start; i < start + step; i++) {
        const a = values[i]!;
        const b = values[i + step]!;
        const c = values[i + 2 * step]!;
        const d = values[i + 3 * step]!;
        values[i] = a + b + (c + d);
        values[i + step] = a - b + (c - d);
        values[i + 2 * step] = a + b - (c + d);
        values[i + 3 * step] = a - b - (c - d);
      }
    }
  }
  if (step < length) butterflies(values, from, step, 1);
}

function mixHalves(values: Float64Array): void {
  butterflies(values, 0, values.length / 2, Math.SQRT1_2);
}

function butterflies(values: Float64Array, from: number, half: number, scale: number): void {
  for (let i = from; i < from + half; i++) {
    const a = values[i]!;
    const b = values[i + half]!;
    values[i] = (a + b) * scale;
    values[i + half] = (a - b) * scale;
  }
}
