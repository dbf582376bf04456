import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { cases } from '../../../../../tools/testing/test-tier.js';
import { FirstIds } from './first-ids.js';

const size = 9_000;
const ascending = Array.from({ length: size }, (_, ordinal) => ordinal);

test('the memories that are said to have later ids have them, also after ordinals were used again', async () => {
  const blockStart = fc.nat(size >> 6).map((block) => block << 6);
  const reused = fc.array(fc.tuple(fc.oneof(fc.nat(size - 1), blockStart), fc.nat(size)), { maxLength: 5 });
  await fc.assert(
    fc.property(reused, fc.nat(size - 1), fc.nat(size - 1), (reused, from, than) => {
      const ids: (number | undefined)[] = ascending.slice();
      const firstIds = new FirstIds({ isInUse: (at) => ids[at] !== undefined, compare: (a, b) => ids[a]! - ids[b]! });
      for (let ordinal = 0; ordinal < size; ordinal++) firstIds.added(ordinal);
      for (const [ordinal, id] of reused) {
        ids[ordinal] = undefined;
        firstIds.removed(ordinal);
        ids[ordinal] = id;
        firstIds.added(ordinal);
      }

      const end = firstIds.endOfLater(from, than);

      expect(ids.slice(from, end).filter((id) => id! <= ids[than]!)).toEqual([]);
      if (reused.length === 0 && from > than + 64) expect(end).toBeGreaterThan(from);
    }),
    { numRuns: cases(400) },
  );
});
