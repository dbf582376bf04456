/** Equal rows, and what an import needs of a key. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startNotesLab, type NotesLab } from './notes-lab.js';

let lab: NotesLab;
let key: string;
beforeAll(async () => {
  lab = await startNotesLab({ ENGRAM_SERVER_AUTH_MODE: 'optional' });
  const create = ['keys', 'create', '--name', 'app', '--role', 'writer', '--space', 'rows-*'];
  key = (await lab.engram([...create, '--data-dir', `${lab.home}/data`])).out.trim();
  expect(key).toMatch(/^engram_/);
});
afterAll(() => lab.close());

let spaces = 0;
function begin() {
  const space = `rows-${spaces++}`;
  const importing = async (source: string, stdin = '', ...flags: string[]) => {
    const { out, err } = await lab.engram(['import', source, '-s', space, '--json', ...flags], {
      stdin,
      env: { ENGRAM_KEY: key },
    });
    expect(out, err).not.toBe('');
    return JSON.parse(out);
  };
  return { space, importing };
}

test.each([
  ['csv', 'text,amount\n', 'Coffee,3\n'],
  ['JSON', '', '{"content":"Coffee","tags":["drinks"]}\n'],
])('equal rows of %s are each stored, and only once', async (_, header, row) => {
  const { space, importing } = begin();
  expect(await importing('-', header + row)).toMatchObject({ stored: 1 });
  expect(await importing('-', header + row.repeat(3), '--dry-run')).toMatchObject({ to_store: 2 });
  expect(await importing('-', header + row.repeat(3))).toMatchObject({ stored: 2, already_stored: 1 });
  expect(await importing('-', header + row.repeat(3))).toMatchObject({ stored: 0, already_stored: 3 });
  expect(await lab.list(space)).toHaveLength(3);
});

test('an equal row does not take the id of one that differs only in its update', async () => {
  const { space, importing } = begin();
  const table = (...days: number[]) => `text,updated\n${days.map((day) => `Coffee,2026-01-0${day}\n`).join('')}`;
  await importing('-', table(1, 2));
  await importing('-', table(1, 1, 2));
  const days = (await lab.list(space)).map(({ metadata }) => metadata['updated']);
  expect(days.sort()).toEqual(['2026-01-01', '2026-01-01', '2026-01-02']);
});

test('a memory that a graph has twice is stored once', async () => {
  const entity = '{"type":"entity","name":"Ash","entityType":"cat","observations":["Is grey"]}\n';
  expect(await begin().importing('-', entity.repeat(2))).toMatchObject({ stored: 1 });
});

test('a writer imports keys', async () => {
  const { space, importing } = begin();
  const line = (content: string) => `${JSON.stringify({ key: 'tea', content })}\n`;
  expect(await importing('-', line('5'))).toMatchObject({ stored: 1, failed: 0 });
  expect(await importing('-', line('5'))).toMatchObject({ stored: 0, already_stored: 1 });
  expect(await importing('-', line('6'))).toMatchObject({ stored: 1, failed: 0 });
  expect(await lab.list(space)).toMatchObject([{ content: '6' }]);
});

test('a writer syncs a large directory @slow', async () => {
  const { importing } = begin();
  for (let file = 0; file < 200; file++) lab.write(`notes/${file}.md`, `- Note ${file}\n`);
  expect(await importing(`${lab.home}/notes`, '', '--sync')).toMatchObject({ stored: 200, failed: 0 });
});
