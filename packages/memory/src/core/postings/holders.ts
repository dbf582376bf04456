import type { OrdinalSet } from '../ordinal-set.js';
import { ordinalIn, type Postings } from './postings.js';

/**
 * Whether a memory has one of the terms.
 *
 * @param among The only memories that will be asked about.
 */
export function holdsAny(
  { postings, ordinalsEnd }: { readonly postings: Postings; readonly ordinalsEnd: number },
  terms: readonly number[],
  among?: OrdinalSet,
): (ordinal: number) => boolean {
  const columns = terms.flatMap((term) => postings.column(term) ?? []);
  const isInColumn = (ordinal: number): boolean => {
    for (let at = 0; at < columns.length; at++) if (columns[at]!.count(ordinal) !== 0) return true;
    return false;
  };
  if (columns.length === terms.length) return isInColumn;
  const bits = new Int32Array((ordinalsEnd >>> 5) + 1);
  for (const term of terms) {
    if (postings.column(term) !== undefined) continue;
    const list = among ? postings.among(term, among) : postings.of(term);
    for (let at = 0; at < list.length; at++) bits[ordinalIn(list[at]!) >>> 5]! |= 1 << ordinalIn(list[at]!);
  }
  return (ordinal) => (bits[ordinal >>> 5]! & (1 << ordinal)) !== 0 || isInColumn(ordinal);
}
