/** Imports into a real node in this process: what a second import stores, and what a dry run says. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { resolveConfig } from '@engram/cli/config';
import { startServer, type RunningServer } from '../src/server.js';
import { run } from '@engram/cli/test/fake-cli';

const directory = mkdtempSync(join(tmpdir(), 'engram-import-'));
let server: RunningServer;

beforeAll(async () => {
  const env = { ENGRAM_NODE_DATA_DIR: join(directory, 'data') };
  server = await startServer(
    resolveConfig({ env, flags: { httpPort: '0', grpcPort: '0' } }),
    pino({ level: 'silent' }),
  );
});

afterAll(async () => {
  await server.close('the tests are done');
  rmSync(directory, { recursive: true });
});

const engram = (...argv: string[]) => run(argv, { env: { ENGRAM_URL: `http://${server.httpAddress}` } });
const lines = (...values: object[]) => values.map((value) => `${JSON.stringify(value)}\n`).join('');
/** The lines of an export, which are stored exactly as they are. */
const exported = (...values: object[]) =>
  lines(...values.map((value) => ({ ...value, stored_at: '2025-01-01T00:00:00Z' })));

/** Imports a file after a dry run, which must have counted the same. */
async function imported(space: string, text: string, name = 'input') {
  const path = join(directory, name);
  writeFileSync(path, text);
  const dry = await engram('import', path, '--space', space, '--json', '--dry-run');
  const real = await engram('import', path, '--space', space, '--json');
  const { format: _format, to_store: stored, ...others } = JSON.parse(dry.out);
  const summary = JSON.parse(real.out);
  expect({ stored, ...others }).toEqual(summary);
  const places = ({ err }: { err: string }) => err.replace(/: .* \(/g, ' (');
  expect([dry.code, places(dry)]).toEqual([real.code, places(real)]);
  return summary;
}

test('a dry run refuses what the node refuses, and counts repetitions as it does', async () => {
  const text = lines(
    { content: 'a' },
    { content: 'a' },
    { id: 'one', content: 'b', embedding: [1, 0] },
    { id: 'one', content: 'c' },
    { content: 'd', embedding: [1, 0, 0] },
    ...[{ content: '' }, { tags: [] }, { content: 'e', metadata: { 'engram.colour': 1 } }, { content: 'e', id: '.x' }],
    ...[{ confidence: 2 }, { when: '0000-01-01T00:00:00Z' }, { tags: ['t'.repeat(300)] }, { embedding: [0, 0] }].map(
      (field) => ({
        content: 'e',
        ...field,
      }),
    ),
  );
  expect(await imported('checked', text)).toMatchObject({ stored: 3, already_stored: 0, failed: 10 });
  expect(await imported('checked', text)).toMatchObject({ stored: 0, already_stored: 3, failed: 10 });
  expect(await imported('No Space', lines({ content: 'a', tags: ['b'] }))).toMatchObject({ stored: 0, failed: 1 });
});

test('a dry run creates no data directory, and says that it has asked no node', async () => {
  const argv = ['import', '-', '--dry-run', '--data-dir', join(directory, 'none')];
  expect(await run(argv, { stdin: '- a note\n' })).toEqual({
    code: 0,
    out: expect.stringMatching(/"content":"a note".*\n1 note as markdown has them: 1 to store, 0 failed\n$/),
    err: 'note: no node was asked, so memories that it has already count as to store\n',
  });
});

describe('a second import stores nothing twice', () => {
  test('when keys are reordered, or only updated_at differs', async () => {
    const memory = { id: 'm', memory: 'Rows', user_id: 'bo' };
    await imported(
      'again',
      lines({ content: 'a', tags: ['t'], metadata: { x: 1, y: 2 } }, { ...memory, updated_at: '1' }),
    );
    const later = lines({ metadata: { y: 2, x: 1 }, tags: ['t'], content: 'a' }, { updated_at: '2', ...memory });
    expect(await imported('again', later)).toMatchObject({ stored: 0, already_stored: 2, failed: 0 });
  });

  test('when notes were added, removed, moved and renumbered', async () => {
    await imported('notes', '# A\n1. one\n2. two\n3. gone\n# B\n- same\n', 'notes.md');
    const edited = '# A\n1. new\n2. one\n\n- same\n# B\n- same\n- two\n';
    const summary = await imported('notes', edited, 'notes.md');
    expect(summary).toMatchObject({ stored: 3, already_stored: 2, failed: 0 });
    expect(summary.notes).toEqual([
      expect.stringMatching(/file has lost or changed stays; --sync .*notes\.md and 2 more\)$/),
    ]);
    expect(await imported('notes', edited, 'notes.md')).toMatchObject({ stored: 0, already_stored: 5 });
  });

  test('when release 0.2.0 has stored a row without its other columns in the text', async () => {
    await imported('rows', exported({ id: 'mailer', content: 'Sends mail', metadata: { owner: 'growth' } }));
    expect(await imported('rows', 'id,content,owner\nmailer,Sends mail,growth\n')).toMatchObject({ already_stored: 1 });
    expect(await imported('rows', 'id,content,owner\nmailer,Sends mail,media\n')).toMatchObject({ failed: 1 });
  });

  test('when Engram 0.1 has imported the file, in another time zone, and one memory was forgotten since', async () => {
    const kiln = { tags: ['b'], content: 'The kiln is gas fired', metadata: { z: 1, a: 2 } };
    const roof = { when: '2024-05-01T12:00:00+02:00', content: 'The roof was mended' };
    const rows = { id: 'm1', memory: 'Rows on Sundays', user_id: 'bo', created_at: '2024-03-05T10:00:00' };
    const rye = {
      id: 'm2',
      memory: 'Bakes rye bread',
      user_id: 'bo',
      created_at: '2024-03-05T10:00:00Z',
      categories: ['food'],
    };
    const kai = { type: 'entity', name: 'Kai', entityType: 'person', observations: ['bakes'] };
    // As `engram import --dry-run` of 38f1757c printed them, with TZ=Asia/Tokyo.
    await imported(
      'released',
      exported(
        { ...kiln, id: 'line-8b1bdab5bc949ff986c7a4556deff745' },
        { ...roof, id: 'line-ee891e22e7a9268400821b970eabdde8' },
        { content: 'Kai: bakes', tags: ['Kai', 'person'], id: 'line-96aa1d275345f3c9d531c5ba12fb9788' },
        {
          id: 'line-54371fe3b72e356cfdd81232efb03b46',
          content: rows.memory,
          tags: ['bo'],
          when: '2024-03-05T01:00:00.000Z',
          metadata: { mem0: { id: 'm1', user_id: 'bo', updated_at: '2024-03-06T00:00:00Z' } },
        },
        {
          id: 'line-06bc2d26eeb3e84f61e5d47647a9b614',
          content: rye.memory,
          tags: ['bo', 'food'],
          when: '2024-03-05T10:00:00.000Z',
          metadata: { mem0: { id: 'm2', user_id: 'bo' } },
        },
      ),
    );
    const text = lines(kiln, { content: roof.content, when: roof.when }, kai, rows, rye);
    expect(await imported('released', text)).toMatchObject({ stored: 0, already_stored: 5, failed: 0 });
    await engram('forget', 'line-06bc2d26eeb3e84f61e5d47647a9b614', '--space', 'released');
    expect(await engram('import', join(directory, 'input'), '--space', 'released')).toMatchObject({
      out: '5 lines: 0 stored, 4 stored before, 1 failed\n',
      err: expect.stringMatching(/^line 5: .*\(id_forgotten\)\n/),
    });
  });
});

test('a heading finds the notes below it', async () => {
  await imported('found', '# Deploys\n- Ask Noor first\n# Lunch\n- At noon\n', 'deploys.md');
  const { memories } = JSON.parse((await engram('recall', 'deploys', '--space', 'found', '--json')).out);
  expect(memories[0].content).toBe('Deploys: Ask Noor first');
});

test('notes in a repository are memories of its project, once for all its worktrees', async () => {
  for (const name of ['kiln/.git', 'mill/.git', 'branch']) mkdirSync(join(directory, name), { recursive: true });
  writeFileSync(join(directory, 'branch/.git'), 'gitdir: ../kiln/.git/worktrees/branch\n');
  const shared = '# Rules\n- Test first\n';
  expect(await imported('projects', `${shared}- Fire slowly\n`, 'kiln/CLAUDE.md')).toMatchObject({ stored: 2 });
  expect(await imported('projects', shared, 'mill/CLAUDE.md')).toMatchObject({ stored: 1 });
  expect(await imported('projects', `${shared}- Fire slowly\n`, 'branch/CLAUDE.md')).toMatchObject({
    stored: 0,
    already_stored: 2,
  });
  const folder = await engram('import', join(directory, 'kiln'), '--space', 'projects');
  expect(folder.out).toBe('2 notes: 0 stored, 2 stored before, 0 failed\n');
  const notesOf = async (project: string) =>
    JSON.parse((await engram('list', '--tag', project, '--space', 'projects', '--json')).out)
      .memories.map(({ content }) => content.match(/Rules: .*/)[0])
      .sort();
  expect(await notesOf('kiln')).toEqual(['Rules: Fire slowly', 'Rules: Test first']);
  expect(await notesOf('mill')).toEqual(['Rules: Test first']);
});

test('a guessed encoding is shown by a word', async () => {
  const path = join(directory, 'western.md');
  writeFileSync(path, '- Ask Zoë first\n', 'latin1');
  expect((await engram('import', path, '--dry-run')).err).toMatch(/not UTF-8 in line 1\n.*--encoding windows-1252/);
  expect((await engram('import', path, '--dry-run', '--encoding', 'latin1')).err).toBe('');
});
