/**
 * YCSB's choice of keys: a rank among ten billion by Zipf's law, hashed onto the keys. So the hottest key gets about 4 % of the
 * requests, however many keys there are. The rank is the approximation of Gray et al., "Quickly Generating Billion-Record
 * Synthetic Databases" (1994).
 */
const ranks = 1e10;
const theta = 0.99;
/** The sum of `1 / rank ** theta` over all ranks, and over the first two. */
const zeta = 26.469;
const zetaOfTwo = 1 + 0.5 ** theta;
const eta = (1 - (2 / ranks) ** (1 - theta)) / (1 - zetaOfTwo / zeta);

/** @param uniform from 0 up to 1 */
export function zipfian(uniform: number, keys: number): number {
  return scatter(rankOf(uniform)) % keys;
}

function rankOf(uniform: number): number {
  if (uniform * zeta < 1) return 0;
  if (uniform * zeta < zetaOfTwo) return 1;
  return Math.floor(ranks * (eta * uniform - eta + 1) ** (1 / (1 - theta)));
}

function scatter(rank: number): number {
  const mixed = Math.imul(rank + 1, 0x9e3779b1);
  return Math.imul(mixed ^ (mixed >>> 15), 0x85ebca6b) >>> 1;
}
