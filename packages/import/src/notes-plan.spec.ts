import { originKeys } from '@engram/agents/origins';
import { expect, test } from 'vitest';
import type { FileNote } from './entries.js';
import { noteDetailsOf } from './ids.js';
import { NotesPlan } from './notes-plan.js';
import type { NotesTree } from './notes-tree.js';
import type { StoredNote } from './stored-notes.js';
import { readTime } from './times.js';

/** The notes of release 0.2.0 that came in one request. */
const request = (name: string, count: number, importedMs: number) =>
  Array.from({ length: count }, (_, at) => {
    const id = `note-${importedMs}-${at}`;
    return { id, key: id, name, importedMs, isOnlyNamed: true } as StoredNote;
  });

/** The verdicts on the notes of `second`, when the file still has only those of `first`. */
function verdicts(first: readonly StoredNote[], second: readonly StoredNote[]) {
  const tree = { files: [{ name: 'a.md' }], places: [{ top: '' }], unread: [], leftOut: [] } as unknown as NotesTree;
  const files = new Map<string, StoredNote[]>();
  for (const note of [...first, ...second]) files.set(note.name, [...(files.get(note.name) ?? []), note]);
  const plan = new NotesPlan(tree, { files, earlierIds: new Set(first.map(({ id }) => id)), isReadable: true }, true);
  const noteOf = ({ id }: StoredNote): FileNote => ({
    kind: 'note',
    place: id,
    key: `new-${id}`,
    fields: { content: id },
    earlierIds: () => [id],
  });
  plan.add('a.md', first.map(noteOf));
  return plan
    .leftovers()
    .slice(0, second.length)
    .map(({ verdict }) => verdict);
}

const folder = (count: number) => [...request('first.md', 1, 0), ...request('a.md', count, 10)];

test('the next request of a large import of 0.2.0 counts as the same import', () => {
  expect(verdicts(folder(200), request('a.md', 2, 900))).toEqual(['outdated', 'outdated']);
});

test.each([
  ['a small import', folder(20), 'a.md', 900],
  ['a single file', request('a.md', 200, 0), 'a.md', 900],
  ['another file', folder(200), 'first.md', 900],
  ['a long pause', folder(200), 'a.md', 600_000],
])('a request after %s may be of another repository', (_name, before, file, ms) => {
  expect(verdicts(before, request(file, 2, ms))).toEqual(['doubtful', 'doubtful']);
});

test.each([
  [{}, '2026-01-01', []],
  [{}, undefined, []],
  [{}, '2026-01-02', [3]],
  [{ isUndated: true }, undefined, [3]],
  [{ isOwn: false }, undefined, [3]],
  [{ details: 'other' }, undefined, [3]],
  [{ isInPlace: false }, undefined, [0]],
])(
  'only a sync stores a note with %j again, for the date %s in the generations %j',
  (differences, when, generations) => {
    const tree = { files: [{ name: 'a.md' }], places: [{ top: '' }], unread: [] };
    const note = { key: 'tea', fields: { content: 'tea', when }, time: when && readTime(when) };
    const added = (stored, isSync) =>
      new NotesPlan(tree, { files: new Map([['a.md', stored]]), earlierIds: new Set() }, isSync).add('a.md', [note]);
    const [{ fields }] = added([], true);
    const stored = {
      name: 'a.md',
      key: 'tea',
      when: '2026-01-01T00:00:00.000Z',
      generation: 2,
      isInPlace: true,
      isOwn: true,
      details: noteDetailsOf(fields),
      position: fields.metadata[originKeys.position],
      ...differences,
    };
    expect(added([stored], true).map(({ generation }) => generation)).toEqual(generations);
    expect(added([stored], false)).toEqual([]);
  },
);
