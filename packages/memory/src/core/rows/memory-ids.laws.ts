import { strictEqual } from 'node:assert';
import { parseMemoryId, type MemoryId } from '@engram/kernel';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { cases } from '../../../../../tools/testing/test-tier.js';
import { MemoryIds } from './memory-ids.js';
import { Slices } from '../postings/slices.js';

/** Few short ids, so that they are removed and added again, and some that differ only at their end. */
const id = fc
  .tuple(fc.constantFrom('', 'a', 'abc', 'abcd', '01J8ZQ4T1S7N9G5M3K2H6F8D0B', 'x'.repeat(125)), fc.nat(60))
  .map(([start, end]) => parseMemoryId(`${start}${end}`));

test('ids find their ordinals and ordinals their ids, however few slots there are', async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.record({ id, removes: fc.boolean() }), { maxLength: 300, size: 'max' }),
      fc.constantFrom(1, 2, 32),
      (changes, slots) => {
        const ids = new MemoryIds(new Slices(), slots);
        const known = new Map<MemoryId, number>();
        for (const [ordinal, change] of changes.entries()) {
          if (change.removes) {
            strictEqual(ids.remove(change.id), known.get(change.id));
            known.delete(change.id);
          } else {
            strictEqual(ids.add(change.id, ordinal), !known.has(change.id));
            if (!known.has(change.id)) known.set(change.id, ordinal);
          }
        }
        expect(ids.size).toBe(known.size);
        for (const change of changes) strictEqual(ids.find(change.id), known.get(change.id));
        for (const [one, ordinal] of known) strictEqual(ids.of(ordinal), one);
        const ordinals = [...known.values()].sort((a, b) => ids.compare(a, b));
        expect(ordinals.map((ordinal) => ids.of(ordinal))).toEqual([...known.keys()].sort());
      },
    ),
    { numRuns: cases(600) },
  );
});
