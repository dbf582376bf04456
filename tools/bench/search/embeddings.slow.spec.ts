import { expect, it } from 'vitest';
import { dot, Embeddings, vectorJson } from './embeddings.js';

const embeddings = new Embeddings(500, 3);
const memories = Array.from({ length: 500 }, (_, index) => embeddings.memory(index));

it('names the same nearest memories as a plain scan', () => {
  const scanned = embeddings.cues.map((cue) =>
    [...memories.keys()].sort((a, b) => dot(cue, memories[b]!) - dot(cue, memories[a]!)).slice(0, 10),
  );
  expect(embeddings.nearest(10)).toEqual(scanned);
});

it('has a common direction, and neighbours that are much nearer than the rest', () => {
  const cosines = memories.map((memory) => dot(embeddings.cues[0]!, memory));
  const mean = cosines.reduce((sum, cosine) => sum + cosine) / cosines.length;
  expect(mean).toBeGreaterThan(0.1);
  expect(Math.max(...cosines)).toBeGreaterThan(mean + 0.2);
});

it('writes JSON with five decimals', () => {
  expect(JSON.parse(vectorJson(Float32Array.of(0.123456, -1, 0)))).toEqual([0.12346, -1, 0]);
});
