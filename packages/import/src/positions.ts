/** Numbers the notes of a file so that an edit changes few of them: a stored note can only be renumbered by storing it again. */

/** Closer positions could not be split much longer. */
const gapMin = 1e-6;

/**
 * Ascending positions, of which as many as possible are the stored ones.
 *
 * @param stored In the order of the file. Undefined for a note that is not stored.
 */
export function positionsFor(stored: readonly (number | undefined)[]): number[] {
  const positions: number[] = [];
  for (const end of [...longestAscending(stored), stored.length]) {
    const count = end - positions.length;
    const upper = stored[end];
    const lower = positions.at(-1) ?? (upper === undefined ? 0 : upper - count - 1);
    const gap = upper === undefined ? 1 : (upper - lower) / (count + 1);
    if (gap < gapMin) return stored.map((_, index) => index + 1);
    for (let step = 1; step <= count; step++) positions.push(lower + step * gap);
    if (upper !== undefined) positions.push(upper);
  }
  return positions;
}

/** The indexes of a longest strictly ascending subsequence, by patience sorting. */
function longestAscending(values: readonly (number | undefined)[]): number[] {
  const ends: number[] = [];
  const before = new Map<number, number | undefined>();
  for (const [index, value] of values.entries()) {
    if (value === undefined) continue;
    let [low, high] = [0, ends.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (values[ends[middle]!]! < value) low = middle + 1;
      else high = middle;
    }
    before.set(index, ends[low - 1]);
    ends[low] = index;
  }
  const indexes: number[] = [];
  for (let index = ends.at(-1); index !== undefined; index = before.get(index)) indexes.push(index);
  return indexes.reverse();
}
