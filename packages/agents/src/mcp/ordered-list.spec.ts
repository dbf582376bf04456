import { expect, test } from 'vitest';
import { originKeys } from '../origins.js';
import { listInOrder } from './ordered-list.js';

const noteId = (position: number) => `note.${'0'.repeat(8)}.${'0'.repeat(16)}.${9 - position}`;
const notes = ['A', 'A', 'B', 'B > C', 'B', 'B'].map((headings, at) => ({
  id: noteId(at),
  metadata: { headings, [originKeys.position]: at },
}));
const byId = [{ id: 'a' }, ...notes.toReversed(), { id: 'z' }];

/** Stands in for a node, which lists by id. */
async function list({ limit, after = '' }) {
  const rest = byId.filter(({ id }) => id > after);
  return { memories: rest.slice(0, limit), next: rest.length > limit ? rest[limit - 1].id : undefined };
}

test.each([1, 3, 7, 8])('pages of %i have the notes of a file in its order', async (limit) => {
  const found = [];
  let after: string | undefined;
  do {
    const page = await listInOrder(list, { limit, after });
    found.push(...page.memories);
    after = page.next;
  } while (after !== undefined && found.length < 20);
  expect(found).toEqual([{ id: 'a' }, ...notes, { id: 'z' }]);
});

test.each([
  [5, 4, [2, 3, 4, 5]],
  [5, 3, [4, 5]],
  [2, 3, [0, 1, 2]],
  [0, 2, [0, 1]],
])('around note %i, a page of %i has the notes %j', async (at, limit, shown) => {
  const { memories } = await listInOrder(list, { limit, around: noteId(at) });
  expect(memories.map(({ id }) => id)).toEqual(shown.map(noteId));
});

test.each(['a', noteId(8)])('there is no page around %s', async (around) => {
  await expect(listInOrder(list, { limit: 3, around })).rejects.toMatchObject({ code: 'invalid_argument' });
});
