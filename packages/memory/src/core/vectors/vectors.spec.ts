import { parseMemoryId } from '@engram/kernel';
import { describe, expect, test } from 'vitest';
import { FloatVectors } from './float-vectors.js';
import { normalised, Vectors } from './vectors.js';

const emptyVectors = (): Vectors => new Vectors((ordinal) => parseMemoryId(`m${ordinal}`));

/** The cosine of each memory that passes the filter, by its ordinal. */
const cosinesIn = (vectors: Vectors, cue: Float32Array, admits = (_: number) => true): ReadonlyMap<number, number> => {
  const { count, ordinals, cosines } = vectors.cosines(normalised(cue), admits);
  return new Map(Array.from({ length: count }, (_, i) => [ordinals[i]!, cosines[i]!]));
};

const cosineOf = (a: readonly number[], b: readonly number[]): number => {
  const vectors = emptyVectors();
  vectors.add(0, Float32Array.from(a));
  return cosinesIn(vectors, Float32Array.from(b)).get(0)!;
};

describe('cosine', () => {
  test('is 1 for equal, 0 for orthogonal and -1 for opposite directions, for any lengths', () => {
    expect(cosineOf([3, 4], [6, 8])).toBeCloseTo(1, 6);
    expect(cosineOf([3, 4, 0, 0, 0], [0, 0, 5, 0, 1])).toBe(0);
    expect(cosineOf([1, 2, 3, 4, 5], [-1, -2, -3, -4, -5])).toBeCloseTo(-1, 6);
  });

  test('very large and very small components are not lost', () => {
    expect(cosineOf([3e38, 3e38], [1, 1])).toBeCloseTo(1, 6);
    expect(cosineOf([1e-40, 0], [1, 1])).toBeCloseTo(Math.SQRT1_2, 6);
  });

  test('agrees with the definition for odd dimensions', () => {
    const a = Array.from({ length: 387 }, (_, i) => Math.sin(i));
    const b = Array.from({ length: 387 }, (_, i) => Math.cos(i * 3));
    const dot = (x: number[], y: number[]): number => x.reduce((sum, value, i) => sum + value * y[i]!, 0);
    expect(cosineOf(a, b)).toBeCloseTo(dot(a, b) / Math.sqrt(dot(a, a) * dot(b, b)), 6);
  });
});

describe('the dimension of a space', () => {
  test('is fixed by its first vector', () => {
    const vectors = emptyVectors();
    expect(vectors.dimension).toBeUndefined();
    vectors.add(7, Float32Array.of(1, 0));
    expect(vectors.dimension).toBe(2);
    expect(() => vectors.add(8, Float32Array.of(1, 0, 0))).toThrow(
      expect.objectContaining({ code: 'embedding_dimension_mismatch' }),
    );
    expect(vectors.size).toBe(1);
  });

  test('is undefined again after the last vector is removed', () => {
    const vectors = emptyVectors();
    vectors.add(0, Float32Array.of(1, 0));
    vectors.remove(0);
    vectors.add(0, Float32Array.of(1, 0, 0));
    expect(vectors.dimension).toBe(3);
  });
});

describe('slots', () => {
  test('of removed vectors are reused, and no memory reads the vector of another', () => {
    const vectors = emptyVectors();
    const axis = (i: number): Float32Array => Float32Array.from({ length: 3 }, (_, j) => (i % 3 === j ? 1 : 0));
    for (let i = 0; i < 9; i++) vectors.add(i, axis(i));
    vectors.remove(4);
    vectors.remove(4);
    vectors.add(20, axis(2));
    expect(vectors.size).toBe(9);
    const holders = [
      [0, 3, 6],
      [1, 7],
      [2, 5, 8, 20],
    ];
    for (const [i, ordinals] of holders.entries()) {
      const cosines = cosinesIn(vectors, axis(i));
      expect([...cosines.keys()].sort((a, b) => a - b)).toEqual([0, 1, 2, 3, 5, 6, 7, 8, 20]);
      expect(
        [...cosines]
          .filter(([, cosine]) => cosine === 1)
          .map(([ordinal]) => ordinal)
          .sort((a, b) => a - b),
      ).toEqual(ordinals);
    }
  });
});

test('the size grows with the number of vectors, and growing keeps them @slow', () => {
  const vectors = emptyVectors();
  const count = 9_000;
  vectors.exactMax = count;
  const vectorOf = (i: number): Float32Array => Float32Array.from({ length: 128 }, (_, j) => (j === i % 128 ? 1 : 0));
  for (let i = 0; i < count; i++) {
    vectors.add(i, vectorOf(i));
    expect(vectors.bytes).toBeLessThanOrEqual(2 * (i + 1) * (128 + 2) * 4 + 64);
  }
  for (let axis = 0; axis < 128; axis++) {
    const cosines = cosinesIn(vectors, vectorOf(axis), (ordinal) => ordinal % 3 === 0);
    expect(cosines.size).toBe(count / 3);
    for (const [ordinal, cosine] of cosines) {
      if (ordinal % 3 !== 0 || cosine !== (ordinal % 128 === axis ? 1 : 0)) expect.fail(`${ordinal} has ${cosine}`);
    }
  }
});

test('each further page of floats is as large as all before it, and keeps its vectors', () => {
  const floats = new FloatVectors();
  const mebibytes = Array.from({ length: 9 }, (_, at) => {
    floats.add(at, new Float32Array(2 ** 17).fill(1, at, at + 1));
    return Math.floor(floats.bytes / 2 ** 20);
  });
  expect(mebibytes).toEqual([0, 1, 2, 2, 4, 4, 4, 4, 8]);
  expect(mebibytes.map((_, at) => floats.of(at)!.indexOf(1))).toEqual([...mebibytes.keys()]);
});
