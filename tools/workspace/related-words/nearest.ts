/** A word with its vectors, one of each model. */
export interface PlacedWord {
  /** As in `word-list.ts`. */
  readonly level: number;
  readonly vectors: readonly Float32Array[];
}

/** An earlier word that is related, by its index. */
export interface Relation {
  readonly to: number;
  /** From 0, for a loose relation, to 7. */
  readonly grade: number;
}

const cosineMin = 0.25;
const cosineOfGrade = 0.04;
const gradeMax = 7;
/** What a word of each level adds to `cosineMin`. A pair of rare words seldom meets, so it gets its bytes only if it is close. */
const stricterByLevel: Readonly<Record<number, number>> = { 10: 0, 20: 0.04, 35: 0.1, 40: 0.12, 50: 0.16 };

/** For each word, the earlier words that are related to it, by the mean of the cosines of all models. */
export function relatedPairs(words: readonly PlacedWord[]): Relation[][] {
  const rows = directionsOf(words);
  const stricter = words.map(({ level }) => stricterByLevel[level]!);
  const relations = words.map((): Relation[] => []);
  // A block stays in the caches of the processor while all later words are compared with it.
  for (let block = 0; block < rows.length; block += 64) {
    for (let from = block + 1; from < rows.length; from++) {
      for (let to = block; to < Math.min(block + 64, from); to++) {
        const cosine = dot(rows[from]!, rows[to]!);
        if (cosine <= cosineMin + stricter[from]! + stricter[to]!) continue;
        relations[from]!.push({ to, grade: Math.min(gradeMax, Math.floor((cosine - cosineMin) / cosineOfGrade)) });
      }
    }
  }
  return relations;
}

/** The vectors of each word in a row, of length 1. What all words of a level share says only how common they are, so it is removed. */
function directionsOf(words: readonly PlacedWord[]): Float32Array[] {
  const shared = new Map(
    [...new Set(words.map(({ level }) => level))].map((level) => {
      const ofLevel = words.filter((word) => word.level === level);
      return [level, ofLevel[0]!.vectors.map((_, model) => mean(ofLevel.map(({ vectors }) => unit(vectors[model]!))))];
    }),
  );
  return words.map(({ level, vectors }) => {
    const parts = vectors.map((vector, model) => unit(unit(vector).map((x, i) => x - shared.get(level)![model]![i]!)));
    return unit(Float32Array.from(parts.flatMap((part) => [...part])));
  });
}

export function mean(vectors: readonly Float32Array[]): Float32Array {
  const sum = new Float64Array(vectors[0]!.length);
  for (const vector of vectors) for (let i = 0; i < sum.length; i++) sum[i]! += vector[i]!;
  return Float32Array.from(sum, (x) => x / vectors.length);
}

function unit(vector: Float32Array): Float32Array {
  const length = Math.sqrt(dot(vector, vector));
  return vector.map((x) => x / length);
}

/** Two sums, so that the processor need not wait for one. */
function dot(a: Float32Array, b: Float32Array): number {
  let even = 0;
  let odd = 0;
  let i = 0;
  for (; i + 1 < a.length; i += 2) {
    even += a[i]! * b[i]!;
    odd += a[i + 1]! * b[i + 1]!;
  }
  return even + odd + (i < a.length ? a[i]! * b[i]! : 0);
}
