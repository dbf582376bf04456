import { parseMemoryId, parseSpaceId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { SpaceIndex } from '../space-index.js';

function indexOf(memories: readonly (readonly [content: string, embedding?: Float32Array])[]): SpaceIndex {
  const index = new SpaceIndex({ neighbourWeight: 0 });
  const rest = { space: parseSpaceId('notes'), tags: [], confidence: 1, whenMs: 0, storedAtMs: 0 };
  for (const [at, [content, embedding]] of memories.entries())
    index.add({ ...rest, id: parseMemoryId(`m${at}`), content, ...(embedding && { embedding }) });
  return index;
}

const [east, north] = [Float32Array.of(1, 0), Float32Array.of(0, 1)];

test('the best match of the words stays first although only weaker ones have a vector', () => {
  const index = indexOf([
    ['ferry to Bergen'],
    ['ferry to Oslo', east],
    ...Array.from({ length: 40 }, () => ['rent is due', north] as const),
  ]);
  const { hits } = index.recall({ text: 'ferry Bergen', embedding: east }, { limit: 2, explain: true });
  expect(hits.map(({ id }) => id)).toEqual(['m0', 'm1']);
  expect(hits[0]!.parts!.vector).toBe(0);
});

test('the vector of a cue changes nothing in a space without vectors', () => {
  const index = indexOf([['ferry to Bergen'], ['ferry to Oslo']]);
  const text = 'ferry Bergen';
  expect(index.recall({ text, embedding: east }, { limit: 2 })).toEqual(index.recall({ text }, { limit: 2 }));
});

test('full matches are in the order of their cosines', () => {
  const near = [0.3, 0.1, 0.2].map((off) => ['', Float32Array.of(1, off)] as const);
  const index = indexOf([...near, ...Array.from({ length: 400 }, () => ['', north] as const)]);
  const { hits } = index.recall({ embedding: east }, { limit: 3 });
  expect(hits.map(({ id }) => id)).toEqual(['m1', 'm2', 'm0']);
  expect(hits[0]!.score).toBeCloseTo(hits[2]!.score, 6);
});
