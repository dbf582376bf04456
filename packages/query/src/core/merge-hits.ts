import { OptionsError } from '@engram/kernel';

/** How hits are sorted, and which of them are the same. */
export interface HitOrder<Hit> {
  /** Below 0 if `a` comes before `b`. Hits that compare as 0 are sorted by their keys, so the order is total. */
  readonly order: (a: Hit, b: Hit) => number;
  /** What makes a hit the same in the answers of several shards. */
  readonly key: (hit: Hit) => string;
}

/**
 * Calls the user's `order`.
 *
 * @throws OptionsError if its result does not say which hit comes first, because the wrong hits would be returned
 */
export function compare<Hit>(order: HitOrder<Hit>['order'], a: Hit, b: Hit): number {
  const result: unknown = order(a, b);
  const difference = Number(result ?? 0);
  if (Number.isNaN(difference))
    throw new OptionsError(
      'order',
      'must return a number, but gave NaN; check that all hits have finite numbers where it compares them',
    );
  // An order such as `a.price > b.price` never says that `a` comes first.
  if (result === true && !(order(b, a) < 0))
    throw new OptionsError('order', 'must return a number below 0 if the first hit comes first, not true or false');
  return difference;
}

/** The first hits of all lists, each once. Of hits with the same key, the first one counts. */
export function mergeHits<Hit>(
  lists: readonly (readonly Hit[])[],
  { order, key }: HitOrder<Hit>,
  limit: number,
): readonly Hit[] {
  const sorted = lists
    .flatMap((hits) => hits.map((hit) => ({ hit, key: key(hit) })))
    .sort((a, b) => compare(order, a.hit, b.hit) || (a.key < b.key ? -1 : a.key > b.key ? 1 : 0));
  const seen = new Set<string>();
  const merged: Hit[] = [];
  for (const { hit, key: name } of sorted) {
    if (merged.length === limit) break;
    if (seen.has(name)) {
      if (name === undefined || name === null)
        throw new OptionsError('key', `must return the key of a hit, but returned ${String(name)} for several hits`);
      continue;
    }
    seen.add(name);
    merged.push(hit);
  }
  return merged;
}
