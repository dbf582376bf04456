/** Tells whether a replica sorts its hits as the search does. */
import { EngramError } from '@engram/kernel';
import { describeValue } from '@engram/kernel/internal/core';
import { compare, type HitOrder } from './merge-hits.js';

/** Two neighbouring hits of an answer, of which the second belongs before the first. */
export type Inversion<Hit> = readonly [first: Hit, second: Hit];

export const sortingAdvice =
  'Let the shard sort exactly as `order` does. Databases differ from JavaScript in the collation of text and in the place of nulls.';

/** @param from The first hit that was not yet compared with the one before it. */
export function findInversion<Hit>(
  hits: readonly Hit[],
  order: HitOrder<Hit>['order'],
  from: number = 1,
): Inversion<Hit> | undefined {
  for (let at = Math.max(1, from); at < hits.length; at++)
    if (isInverted(order, hits[at - 1]!, hits[at]!)) return [hits[at - 1]!, hits[at]!];
  return undefined;
}

function isInverted<Hit>(order: HitOrder<Hit>['order'], first: Hit, second: Hit): boolean {
  const difference = compare(order, first, second);
  // An order such as `a < b ? -1 : 1` gives 1 for a tie, in both directions.
  if (!Number.isNaN(difference)) return difference > 0 && compare(order, second, first) < 0;
  // The merge puts a hit that cannot be compared with itself behind those that can.
  const isComparable = (hit: Hit): boolean => !Number.isNaN(compare(order, hit, hit));
  return !isComparable(first) && isComparable(second);
}

/** The failure of a replica whose answer is out of order, and may lack better hits than it has. */
export function outOfOrder(shard: string, [first, second]: Inversion<string>, limit: number): EngramError {
  const evidence = `it answered with ${describeValue(first)} before ${describeValue(second)}`;
  return new EngramError(
    'precondition_failed',
    `The shard ${shard} sorts otherwise than \`order\`: ${evidence}, so the limit of ${limit} may have cut off better hits.`,
    { hint: sortingAdvice, details: { shard, outOfOrder: [first, second] } },
  );
}

export const isOutOfOrder = (cause: unknown): cause is EngramError =>
  cause instanceof EngramError && cause.details['outOfOrder'] !== undefined;
