import { readFileSync } from 'node:fs';

/** The vectors written by `embed.py`, by their text. Their lengths differ; only their directions are meaningful. */
export function readVectors(file: string): ReadonlyMap<string, Float32Array> {
  const lines = readFileSync(file, 'utf8')
    .split('\n')
    .filter((line) => line !== '');
  return new Map(
    lines.map((line) => {
      const { text, vector } = JSON.parse(line) as { text: string; vector: string };
      return [text, Float32Array.from(new Int8Array(Buffer.from(vector, 'base64')))];
    }),
  );
}
