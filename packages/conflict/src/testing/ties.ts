import { isDate } from '@engram/kernel/internal/realms';
import * as fc from 'fast-check';
import { isRecord } from './states.js';

/** Which fields `tied` copies, as bits. It shrinks to none. */
export const tieMasks: fc.Arbitrary<number> = fc.nat({ max: 255 });

/**
 * The value with some fields of another one. Two times or items that are drawn from a wide range are hardly ever equal, and
 * many merges are wrong only if they are. The value stays as it is unless `arbitrary` could have drawn the result.
 */
export function tied<Value>(arbitrary: fc.Arbitrary<Value>, value: Value, other: Value, mask: number): Value {
  if (mask === 0) return value;
  let field = 0;
  const mix = (mine: unknown, theirs: unknown): unknown => {
    if (Array.isArray(mine) && Array.isArray(theirs)) return mine.map((item, index) => mix(item, theirs[index]));
    if (isRecord(mine) && isRecord(theirs)) {
      const entries = Object.entries(mine).map(([key, item]) => [key, mix(item, theirs[key])]);
      return Object.setPrototypeOf(Object.fromEntries(entries), Object.getPrototypeOf(mine));
    }
    if (typeof mine !== typeof theirs || !mayRepeat(theirs)) return mine;
    return (mask >> (field++ % 8)) & 1 ? theirs : mine;
  };
  const mixed = mix(value, other);
  return arbitrary.canShrinkWithoutContext(mixed) ? mixed : value;
}

/** A longer text may be a unique id, on which a correct merge can rely. */
function mayRepeat(value: unknown): boolean {
  if (typeof value === 'string') return value.length <= 3;
  return typeof value === 'number' || typeof value === 'bigint' || isDate(value);
}
