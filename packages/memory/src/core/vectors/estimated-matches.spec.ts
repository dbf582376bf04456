import { expect, test } from 'vitest';
import { tableOf, worldOf } from '../../../test/vector-fixtures.js';
import { defaultRecallTuning } from '../options.js';
import { recall } from '../recall.js';

test('a memory whose record cannot be read is ranked by its code', () => {
  const { memories } = worldOf('damage', 120, 64, 0);
  const table = tableOf(memories, 100, memories.slice(1));
  const { hits } = recall(table, defaultRecallTuning, { embedding: memories[0]!.embedding! }, { limit: 1 });
  expect(hits.map(({ id }) => id)).toEqual(['m0']);
});

test('codes find the best memories that floats find, also in a copy of the table and after removals', () => {
  const { memories, vector } = worldOf('few', 600, 32, 0);
  const [exact, coded] = [tableOf(memories.slice(10), Infinity), tableOf(memories, 60, memories)];
  for (const memory of memories.slice(0, 10)) coded.remove(memory.id, memory);
  const copy = coded.shared();
  copy.vectors.exactMax = 60;
  const tuning = { ...defaultRecallTuning, neighbourWeight: 0 };
  for (const cue of [
    {},
    { embedding: memories[0]!.embedding! },
    { text: 'note5' },
    { text: 'tea' },
    { text: 'rent on 5 January 1970' },
    { tags: ['even'] },
    { tags: ['rare'] },
    { tags: ['unknown'] },
  ]) {
    const asked = { embedding: vector(), ...cue };
    const [expected, found, inCopy] = [exact, coded, copy].map(
      (table) => recall(table, tuning, asked, { limit: 3 }).hits,
    );
    expect(found).toMatchObject(expected!.map(({ id, score }) => ({ id, score: expect.closeTo(score, 1) })));
    expect(inCopy).toEqual(found);
  }
});
