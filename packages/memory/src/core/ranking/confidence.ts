/**
 * The confidence of a hit: the confidence that the writer stated, times how well the memory itself matched. Both are
 * in [0,1], so the result is too, and it is never above the stated confidence. A cue that only filters matches every
 * memory that passes fully (match 1).
 */
export function hitConfidence(storedConfidence: number, match: number): number {
  return storedConfidence * match;
}

/** The confidence of a result: that of its most confident hit, or 0 without hits. Further hits never lower it. */
export function resultConfidence(hits: readonly { readonly confidence: number }[]): number {
  return hits.reduce((highest, hit) => Math.max(highest, hit.confidence), 0);
}
