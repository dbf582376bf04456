/** Reads the file of late vectors that the release 38f1757c wrote: a SHA-256, and a serialized map from the hash of a text to its vector. */
import { createHash } from 'node:crypto';
import { readFile, stat } from 'node:fs/promises';
import { deserialize } from 'node:v8';

const checksumBytes = 32;
/** It held 20 000 vectors at most. */
const bytesMax = 2 ** 27;

/** Returns the vector of a text, if the file has it. Undefined for any other file. */
export async function readFormerFile(
  path: string,
  model: string,
  dimension: number,
): Promise<((content: string) => Float32Array | undefined) | undefined> {
  if ((await stat(path)).size > bytesMax) return undefined;
  const bytes = await readFile(path);
  const body = bytes.subarray(checksumBytes);
  if (!sha256(body).equals(bytes.subarray(0, checksumBytes))) return undefined;
  try {
    const vectors = deserialize(body) as ReadonlyMap<string, Float32Array>;
    return (content) => vectors.get(sha256(`${model}\n${dimension}\n${content}`).toString('base64'));
  } catch {
    // A newer Node.js has written it.
    return undefined;
  }
}

function sha256(data: string | Buffer): Buffer {
  return createHash('sha256').update(data).digest();
}
