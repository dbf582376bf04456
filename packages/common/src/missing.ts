/**
 * Summarizes the missing parts of an answer. A failed node affects hundreds of partitions, so they are grouped and
 * counted.
 */

/** Partitions that were not read, and the reason. */
export interface MissingPart {
  readonly partitions: readonly number[];
  readonly node?: string | undefined;
  readonly reason: string;
}

const partsShown = 3;
const namesShown = 5;

/** `341 partitions of node-2 (it cannot be reached), 12 partitions of node-3 (…)`. The largest group comes first. */
export function describeMissing(parts: readonly MissingPart[]): string {
  const largest = [...parts].sort((a, b) => b.partitions.length - a.partitions.length);
  return firstOf(
    largest.map(
      ({ partitions, node, reason }) =>
        `${counted(partitions.length, 'partition')}${node === undefined ? '' : ` of ${node}`} (${reason})`,
    ),
    partsShown,
  );
}

/** `a, b, c and 12 more`. */
export function firstOf(names: readonly string[], shown = namesShown): string {
  const more = names.length - shown;
  return more > 0 ? `${names.slice(0, shown).join(', ')} and ${more} more` : names.join(', ');
}

export function counted(count: number, one: string, many = `${one}s`): string {
  return `${count} ${count === 1 ? one : many}`;
}
