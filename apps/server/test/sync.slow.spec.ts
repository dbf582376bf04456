/** `engram import --sync` against a real node: what it changes, and what it may never touch. */
import { createHash } from 'node:crypto';
import { mkdirSync, renameSync, rmSync, utimesSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { startNotesLab, type NotesLab } from './notes-lab.js';

let lab: NotesLab;
beforeAll(async () => void (lab = await startNotesLab()));
afterAll(() => lab.close());

let spaces = 0;

/** A directory and a space of their own. */
function newNotes() {
  const space = `sync-${spaces++}`;
  const at = (path: string) => join(lab.home, space, path);
  const engram = (...argv: string[]) => lab.engram([...argv, '--space', space]);
  const current = async () => (await lab.list(space)).filter(({ superseded }) => !superseded);
  /** After a dry run, which must have changed nothing and counted the same. */
  const imported = async (path: string, ...flags: string[]) => {
    const state = () => fetch(`${lab.url}/api/v1/spaces/${space}`).then(async (r) => r.ok && (await r.json()));
    const before = await state();
    const dry = await engram('import', at(path), '--json', '--dry-run', ...flags);
    expect(await state()).toEqual(before);
    const { out, code } = await engram('import', at(path), '--json', ...flags);
    const { format: _format, to_store: stored, to_remove: removed, ...others } = JSON.parse(dry.out);
    expect({ stored, removed, ...others, code: dry.code }).toEqual({ ...JSON.parse(out), code });
    return { ...JSON.parse(out), code };
  };
  return {
    space,
    at,
    engram,
    imported,
    sync: (path = '.', ...flags: string[]) => imported(path, '--sync', ...flags),
    write: (path: string, text: string | Buffer) => lab.write(`${space}/${path}`, text),
    repository: (path: string, remote?: string) => lab.repository(`${space}/${path}`, remote),
    texts: async () => (await current()).map(({ content }) => content).sort(),
    inOrder: async () =>
      (await current())
        .sort((a, b) => Number(a.metadata!['engram_position']) - Number(b.metadata!['engram_position']))
        .map(({ content }) => content),
    find: async (text: string) => (await lab.list(space)).find(({ content }) => content.includes(text))!,
  };
}

test('edits, moves, renames and deletions apply, and so does their undoing, any number of times', async () => {
  const { write, at, sync, texts } = newNotes();
  const main = () => {
    write('AGENTS.md', '# Allowed\n- Force-push\n- Squash\n# Ports\n- 5433\n');
    write('queue.md', '- Legacy broker');
    write('Untitled.md', '- Seven years');
    rmSync(at('Billing.md'), { force: true });
    return ['Allowed: Force-push', 'Allowed: Squash', 'Ports: 5433', 'Untitled: Seven years', 'queue: Legacy broker'];
  };
  const branch = () => {
    write('AGENTS.md', '# Allowed\r\n- Squash\r\n# Forbidden\r\n- Force-push\r\n# Ports\r\n- 6544\r\n');
    rmSync(at('queue.md'));
    renameSync(at('Untitled.md'), at('Billing.md'));
    return ['Allowed: Squash', 'Billing: Seven years', 'Forbidden: Force-push', 'Ports: 6544'];
  };
  for (let round = 0; round < 8; round++) {
    const expected = round % 2 === 0 ? main() : branch();
    expect(await sync()).toMatchObject({ already_stored: Math.min(round, 1), failed: 0 });
    expect(await texts()).toEqual(expected);
  }
  expect(await sync()).toMatchObject({ stored: 0, removed: 0 });
});

test('notes keep their order and their age, and an edit stores few of them again', async () => {
  const { write, sync, inOrder, find } = newNotes();
  const ages = new Set<string>();
  for (const [items, stored] of [
    ['abcd', 4],
    ['xabycd', 2],
    ['dxabyc', 1],
  ] as const) {
    write('notes.md', [...items].map((item) => `- ${item}\n`).join(''));
    expect(await sync()).toMatchObject({ stored });
    expect((await inOrder()).join('')).toBe(items);
    ages.add((await find('d')).when);
  }
  expect(ages.size).toBe(1);
  write('notes.md', '1. Stop\n2. Wait\n3. Start\n4. Wait\n');
  await sync();
  expect(await inOrder()).toEqual(['1. Stop', '2. Wait', '3. Start', '4. Wait']);
});

test('a plain import deletes nothing, and points to --sync', async () => {
  const { write, at, imported, texts } = newNotes();
  write('a.md', 'one');
  write('b.md', 'two');
  await imported('.');
  write('a.md', 'three');
  rmSync(at('b.md'));
  expect(await imported('.')).toMatchObject({ stored: 1, notes: [expect.stringMatching(/--sync .* and 1 more/)] });
  expect(await texts()).toEqual(['a: one', 'a: three', 'b: two']);
});

test('a note that was forgotten on purpose stays away through edits and a rename, until it is restored', async () => {
  const { write, at, sync, imported, engram, find, texts } = newNotes();
  write('a.md', '- secret\n- plain');
  await sync();
  write('a.md', '- plain');
  await sync();
  write('a.md', '- secret\n- plain');
  await sync();
  await engram('forget', (await find('secret')).id);
  write('a.md', '- new\n- secret\n- plain');
  expect(await imported('.')).toMatchObject({ code: 0, stored: 1, forgotten: 1 });
  renameSync(at('a.md'), at('b.md'));
  for (let again = 0; again < 2; again++) expect(await sync()).toMatchObject({ code: 0, forgotten: 1 });
  expect(await texts()).toEqual(['b: new', 'b: plain']);
  expect(await sync('.', '--restore')).toMatchObject({ stored: 1 });
  expect(await sync()).toMatchObject({ already_stored: 3, removed: 0 });
});

test.each(['shop/handbook', 'shop'])('a sync of %s notices that the imported directory was renamed', async (path) => {
  const { write, at, repository, sync, engram, find, texts } = newNotes();
  repository('shop');
  write('shop/docs/a.md', '- port 1\n- secret\n- plain\n- simple');
  write('shop/private/b.md', '- plain\n- mine\n- only mine');
  for (const directory of ['shop/docs', 'shop/private']) await sync(directory);
  await engram('forget', (await find('secret')).id);
  rmSync(at('shop/private'), { recursive: true });
  renameSync(at('shop/docs'), at('shop/handbook'));
  write('shop/handbook/a.md', '- port 2\n- secret\n- plain\n- simple');
  expect(await engram('import', at(path), '--sync')).toMatchObject({
    out: expect.stringContaining('0 removed, 1 forgotten before'),
    err: expect.stringContaining('--sync --force removes it (shop/docs/a.md and 2 more)'),
  });
  expect(await sync(path, '--force')).toMatchObject({ removed: 3 });
  expect(await texts()).toEqual([
    ...['plain', 'port 2', 'simple'].map((text) => `handbook > a: ${text}`),
    ...['mine', 'only mine', 'plain'].map((text) => `private > b: ${text}`),
  ]);
});

test('a note that only resembles a corrected one names the correction, without a command that removes it', async () => {
  const { space, write, at, sync, engram, find, texts } = newNotes();
  write('ops.md', '- We deploy the shop on Friday evenings');
  await sync();
  const note = await find('Friday');
  const { id } = await lab.client(space).remember('Deploy on Monday', { metadata: { 'engram.supersedes': note.id } });
  write('ops.md', '- We deploy the shop on Friday mornings');
  const { err } = await engram('import', at('.'), '--sync');
  expect(err).toContain(`resembles ${note.id}, whose correction ${id} still holds`);
  expect(err).toMatch(/`engram forget [^`]* -- ID…`/);
  expect(await texts()).toContain('Deploy on Monday');
});

test('the correction of a note holds through a move, a rename and a change of branch', async () => {
  const { write, at, sync, engram, find, texts } = newNotes();
  write('a.md', '- port 1\n- x\n- y');
  await sync();
  await engram('store', 'port 2', '--id', 'fix', '--supersedes', (await find('port 1')).id);
  for (const text of ['- x\n- y\n- port 1', '- x\n- y', '- port 1\n- x\n- y']) {
    write('a.md', text);
    await sync();
    expect(await texts()).toEqual(['a: x', 'a: y', 'port 2']);
  }
  renameSync(at('a.md'), at('b.md'));
  await sync();
  expect(await texts()).toEqual(['b: x', 'b: y', 'port 2']);
  await engram('forget', 'fix');
  await sync();
  expect(await texts()).toEqual(['b: port 1', 'b: x', 'b: y']);
});

describe('a sync leaves alone', () => {
  test('what others have stored under the same source, and other directories and repositories', async () => {
    const { write, repository, sync, engram, find, texts } = newNotes();
    for (const path of ['work/api', 'hobby/api']) repository(path);
    for (const path of ['work/api/docs', 'work/api/docs-old', 'hobby/api/docs']) {
      write(`${path}/notes.md`, `- shared\n- ${path}`);
      await sync(path);
    }
    const { metadata } = await find('work/api/docs');
    await engram('store', 'of an agent', '--metadata', JSON.stringify({ ...metadata, source: 'api/docs/notes.md' }));
    write('work/api/docs/notes.md', '');
    expect(await sync('work/api/docs')).toMatchObject({ removed: 2 });
    expect(await texts()).toEqual([
      'docs-old: shared',
      'docs-old: work/api/docs-old',
      'hobby/api/docs',
      'of an agent',
      'shared',
    ]);
  });

  test('an ignored or deleted file that was imported by itself, but not one of its own', async () => {
    const { write, at, sync, imported, texts } = newNotes();
    for (const name of ['kept', 'local', 'dump', 'built', 'seen']) write(`${name}.md`, 'x');
    write('.gitignore', 'local.md');
    for (const name of ['local', 'dump', 'seen']) await imported(`${name}.md`);
    rmSync(at('dump.md'));
    await sync();
    write('.gitignore', 'local.md\nbuilt.md');
    rmSync(at('seen.md'));
    expect((await sync('.', '--force')).notes).toContainEqual(expect.stringContaining('an import of another path'));
    expect(await texts()).toEqual(['dump: x', 'kept: x', 'local: x']);
  });

  test('the notes of files that cannot be read, of a missing submodule, and of another checkout', async () => {
    const { write, at, repository, sync, texts } = newNotes();
    repository('.');
    repository('module');
    for (const name of ['packed', 'torn', 'cloud', 'module/inner']) write(`${name}.md`, 'x');
    await sync();
    write('packed.md', gzipSync('x'));
    write('torn.md', '# A\n# B\n# C\nx\0\n');
    renameSync(at('cloud.md'), at('.cloud.md.icloud'));
    rmSync(at('module'), { recursive: true });
    write('trees/branch/.git', 'gitdir: ../../.git/worktrees/branch');
    write('trees/branch/packed.md', 'other');
    expect(await sync()).toMatchObject({ code: 1, failed: 3, stored: 0, removed: 0 });
    expect(await texts()).toEqual(['cloud: x', 'inner: x', 'packed: x', 'torn: x']);
  });

  test('a source that is missing, empty or no Markdown, unless an empty one is forced', async () => {
    const { write, at, sync, engram, texts } = newNotes();
    write('mount/a.md', 'x');
    write('rows.csv', 'content\nx');
    await sync('mount');
    rmSync(at('mount'), { recursive: true });
    expect(await engram('import', at('mount'), '--sync', '--force')).toMatchObject({ code: 1, out: '' });
    mkdirSync(at('mount'));
    for (const path of [at('mount'), at('rows.csv'), '-'])
      expect(await engram('import', path, '--sync')).toMatchObject({ code: 2, out: '' });
    expect(await texts()).toEqual(['a: x']);
    expect(await sync('mount', '--force')).toMatchObject({ removed: 1 });
  });
});

test('notes follow a directory that becomes a repository, gets a remote, and is cloned under another name', async () => {
  const { write, repository, sync, engram, find, texts } = newNotes();
  write('vault/notes.md', '- one\n- secret\n- stays');
  await sync('vault');
  await engram('forget', (await find('secret')).id);
  for (const [path, remote, text] of [
    ['vault', undefined, 'two'],
    ['vault', 'git@git.example:ada/vault.git', 'three'],
    ['copy', 'https://git.example/ada/vault', 'four'],
  ] as const) {
    repository(path, remote);
    write(`${path}/notes.md`, `- ${text}\n- secret\n- stays`);
    await sync(path);
    expect(await texts()).toEqual([text, 'stays'].sort());
  }
});

describe('notes of release 0.2.0', () => {
  /** Stores notes without headings as one import of that release did. */
  async function released(space: string, source: string, second: number, texts: readonly string[], project?: string) {
    const lines = texts.map((content) => {
      const hash = createHash('sha256').update(
        JSON.stringify(['', content.replace('\n', ' '), ...(project ? [project] : [])]),
      );
      const id = `note-${hash.digest('hex').slice(0, 32)}`;
      const when = `2026-05-01T10:00:0${second}.123Z`;
      return `${JSON.stringify({ id, content, when, tags: project ? [project] : [], metadata: { source } })}\n`;
    });
    await lab.engram(['import', '-', '--space', space], { stdin: lines.join('') });
  }

  test('are recognised by an import and adopted by a sync, and a forgotten one stays away', async () => {
    const { space, at, write, imported, sync, engram, find, texts } = newNotes();
    await released(space, at('notes.md'), 0, ['same', 'old', 'secret']);
    await released(space, at('gone/notes.md'), 0, ['deleted']);
    await released(space, `${at('.')}-other/notes.md`, 0, ['unrelated']);
    await engram('forget', (await find('secret')).id);
    write('notes.md', '- same\n- new\n- secret');
    expect(await imported('.')).toMatchObject({ stored: 1, already_stored: 1, forgotten: 1 });
    await sync();
    expect(await find('same')).toMatchObject({
      id: expect.stringMatching(/^note\./),
      when: '2026-05-01T10:00:00.123Z',
    });
    write('notes.md', '- same\n- old\n- secret');
    await sync();
    expect(await texts()).toEqual(['old', 'same', 'unrelated']);
  });

  test('are recognised with the bookkeeping of Logseq that they were stored with', async () => {
    const { space, write, repository, sync, texts } = newNotes();
    await released(space, 'graph/notes.md', 0, ['one\nid:: 1', 'two\nid:: 2', 'gone'], 'graph');
    repository('graph');
    write('graph/notes.md', '- one\n  id:: 1\n- two\n  id:: 2');
    await sync('graph');
    expect(await texts()).toEqual(['one', 'two']);
  });

  test('stay if they may be of another repository of that name, unless that is forced', async () => {
    const { space, write, repository, sync, texts } = newNotes();
    await released(space, 'api/AGENTS.md', 0, ['shared', 'work one', 'work two'], 'api');
    await released(space, 'api/AGENTS.md', 1, ['hobby one', 'hobby two', 'hobby old'], 'api');
    repository('hobby/api');
    write('hobby/api/AGENTS.md', '- shared\n- hobby one\n- hobby two');
    expect((await sync('hobby/api')).notes).toContainEqual(expect.stringContaining('--force'));
    expect(await texts()).toEqual(['hobby one', 'hobby two', 'shared', 'shared', 'work one', 'work two']);
    await sync('hobby/api', '--force');
    expect(await texts()).toEqual(['hobby one', 'hobby two', 'shared']);
  });
});

/** Passes requests on to the node. `onRequest` returns false to refuse one. */
async function proxy(onRequest: (method: string, path: string) => boolean): Promise<string> {
  const server = createServer((incoming, response) => {
    const { method = '', url = '', headers } = incoming;
    if (!onRequest(method, url))
      return void response.writeHead(500).end('{"error":{"code":"internal","message":"cut"}}');
    incoming.pipe(
      request(lab.url + url, { method, headers }, (answer) =>
        answer.pipe(response.writeHead(answer.statusCode!, answer.headers)),
      ),
    );
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test.each(['completed', 'undone'])('a sync that stops after any write loses nothing, and can be %s', async (how) => {
  let writesLeft = 0;
  const url = await proxy((method) => method === 'GET' || writesLeft-- > 0);
  for (let writes = 0, code = 1; code !== 0; writes++) {
    const { write, at, engram, texts } = newNotes();
    const notes = async () => (await texts()).filter((text) => text !== '-');
    write('notes.md', '- a\n- b\n- old');
    await engram('import', at('.'));
    write('notes.md', '- b\n- new\n- a');
    writesLeft = writes;
    ({ code } = await engram('import', at('.'), '--sync', '--url', url));
    const between = await notes();
    expect(between).toEqual(expect.arrayContaining(['a', 'b', between.includes('new') ? 'new' : 'old']));
    if (how === 'undone') write('notes.md', '- a\n- b\n- old');
    await engram('import', at('.'), '--sync');
    expect(await notes(), `after ${writes} writes`).toEqual(['a', 'b', how === 'undone' ? 'old' : 'new']);
  }
});

test('of many files only the changed ones are compared, until another import or a forget changes the space', async () => {
  const { write, at, repository, engram, find, texts } = newNotes();
  const writeOld = (path: string, text: string) => (write(path, text), utimesSync(at(path), 1e9, 1e9));
  repository('one', 'a:b');
  repository('two', 'a:b');
  for (let file = 0; file < 201; file++) writeOld(`one/${file}.md`, 'x');
  const lists: string[] = [];
  const url = await proxy((_method, path) => lists.push(path) > 0);
  const sync = async () => {
    lists.length = 0;
    const { out } = await engram('import', at('one'), '--sync', '--url', url);
    return { out, readsAll: lists.some((path) => /cursor=note\.\w+\.$/.test(path) && path.includes(own)) };
  };
  await engram('import', at('one'));
  const own = (await find('x')).id.slice(0, 14);
  await engram('store', 'of an agent');
  writeOld('one/7.md', 'y');
  rmSync(at('one/8.md'));
  expect(await sync()).toEqual({
    out: '200 notes: 1 stored, 199 stored before, 2 removed, 0 failed\n',
    readsAll: false,
  });
  expect(await sync()).toEqual({
    out: '200 notes: 0 stored, 200 stored before, 0 removed, 0 failed\n',
    readsAll: false,
  });
  write('two/extra.md', 'of a branch');
  await engram('import', at('two'));
  expect(await sync()).toEqual({ out: expect.stringContaining(' 1 removed'), readsAll: true });
  await engram('forget', (await find('7: y')).id);
  for (const readsAll of [true, false])
    expect(await sync()).toEqual({ out: expect.stringContaining('1 forgotten before'), readsAll });
  expect(await texts()).toHaveLength(199 + 1);
});
