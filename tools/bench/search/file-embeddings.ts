/** Embeddings of real texts, from a file of unit vectors as 32-bit floats. `minilm/embed.py --floats` writes one. */
import { readFileSync } from 'node:fs';
import { Random } from '@engram/kernel';
import { DIMENSION, dot, type Embeddings } from './embeddings.js';

/** The memories and the cues are different random samples of the file. */
export function readEmbeddings(file: string, memories: number, cueCount: number): Pick<Embeddings, keyof Embeddings> {
  const bytes = new Uint8Array(readFileSync(file));
  const [length, needed] = [bytes.length / (4 * DIMENSION), memories + cueCount];
  if (!Number.isInteger(length) || length < needed)
    throw new Error(`${file} has ${bytes.length} bytes; it must hold ${needed} or more vectors of ${DIMENSION} floats`);
  const vectors = Random.fromSeed('embeddings').shuffle(
    Array.from({ length }, (_, at) => new Float32Array(bytes.buffer, 4 * DIMENSION * at, DIMENSION)),
  );
  const cues = vectors.slice(memories, needed);
  return {
    cues,
    memory: (index) => vectors[index]!,
    nearest: (limit) =>
      cues.map((cue) => {
        const cosines = Float64Array.from({ length: memories }, (_, index) => dot(cue, vectors[index]!));
        return [...cosines.keys()].sort((a, b) => cosines[b]! - cosines[a]!).slice(0, limit);
      }),
  };
}
