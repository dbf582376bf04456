import { createHash } from 'node:crypto';

/** Whether a mutant belongs to the sample. The same files and seed give the same sample. */
export function isSampled({ id }, { share, seed }) {
  return createHash('sha1').update(`${seed} ${id}`).digest().readUInt32BE() < share * 2 ** 32;
}
