/** What crosses between checkouts that are copied, cloned, moved, merged and split. */
import { cpSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { projectMetadata } from '@engram/agents/origins';
import { projectOfAgent } from '@engram/cli/agents';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { someOf } from '../../../tools/testing/test-tier.js';
import { startNotesLab, type NotesLab } from './notes-lab.js';

let lab: NotesLab;
let spaces = 0;
beforeAll(async () => void (lab = await startNotesLab()));
afterAll(() => lab.close());

/** The checkout `mill`, with a fact and usually a note. */
async function newMill(hasRemote = true, { hasNote = true } = {}) {
  const space = `projects-${spaces++}`;
  const at = (path: string) => join(lab.home, space, path);
  const envOf = (path: string) => ({ HOME: lab.home, CLAUDE_PROJECT_DIR: at(path) });
  const engram = (path: string, ...argv: string[]) => lab.engram([...argv, '--space', space], { env: envOf(path) });
  const remote = (path: string, name?: string) =>
    lab.repository(`${space}/${path}`, name && `git@git.example:acme/${name}`);
  const remember = async (path: string, text: string, more = {}) =>
    (await lab.agent(space, `${space}/${path}`)).remember(text, more);
  const facts = async (path: string) => {
    const { out, err } = await engram(path, 'remind');
    expect(err).toBe('');
    return (out.match(/(?<=^- .{10} \S+ ).*/gm) ?? []).sort();
  };
  const sync = async (path: string, text: string) => {
    lab.write(`${space}/${path}/notes.md`, `- ${text}\n`);
    await engram(path, 'import', at(path), '--sync', '--force');
    return (await lab.list(space)).flatMap(({ id, content }) => (id.startsWith('note.') ? content : [])).sort();
  };
  remote('mill', hasRemote ? 'mill' : undefined);
  const { id } = await remember('mill', 'Grind at dawn');
  if (hasNote) await sync('mill', 'rye');
  const [projectId] = (await projectOfAgent(envOf('mill'), async () => []))!.ids;
  return { space, at, engram, remote, remember, facts, sync, id, projectId };
}

test.each([
  ['a copy', 'kiln', true],
  ['a copy', 'other/mill', true],
  ['a copy', 'kiln', false],
  ['a clone', 'kiln', true],
  ['a clone', 'other/mill', true],
])('%s at %s becomes a project of its own (with remotes: %s) @slow', async (kind, path, hasRemote) => {
  const { at, remote, remember, facts, sync, id } = await newMill(hasRemote);
  if (kind === 'a copy') cpSync(at('mill'), at(path), { recursive: true });
  else remote(path, 'mill');
  expect(await facts(path)).toEqual(hasRemote ? ['Grind at dawn'] : []);
  if (hasRemote) remote(path, 'kiln');
  expect((await remember(path, 'Fire at dawn', { supersedes: id })).warning).toContain('another project');
  await remember('mill', 'Sift twice', { tags: ['kiln', 'pinned'] });
  expect([await facts('mill'), await facts(path)]).toEqual([['Grind at dawn', 'Sift twice'], ['Fire at dawn']]);
  expect(await sync(path, 'clay')).toEqual(['clay', 'rye']);
});

test.each([true, false])(
  'a checkout keeps its own through a move and a new remote (it had one: %s) @slow',
  async (hadRemote) => {
    const { at, remote, remember, facts, sync, id } = await newMill(hadRemote);
    renameSync(at('mill'), at('works'));
    remote('works', 'works');
    remote('mill', 'mill');
    await remember('mill', 'Sift twice');
    expect([await facts('works'), await sync('works', 'oats')]).toEqual([['Grind at dawn'], ['oats']]);
    await remember('works', 'Grind at noon', { supersedes: id });
    expect([await facts('works'), await facts('mill')]).toEqual([['Grind at noon'], ['Sift twice']]);
  },
);

test('the user hears of facts that a clone has left behind, until a merge or a split, which no copy inherits @slow', async () => {
  const { at, engram, remote, facts, projectId } = await newMill();
  const notice = async () =>
    (await engram('review', 'remind', '--for', 'claude-code')).out.includes(`merge ${projectId}`);
  remote('review', 'mill');
  expect(await notice()).toBe(false);
  remote('review', 'works');
  expect(await notice()).toBe(true);
  await engram('review', 'projects', 'merge', 'mill');
  cpSync(at('review'), at('kiln'), { recursive: true });
  expect([await notice(), await facts('review'), await facts('kiln')]).toEqual([false, ['Grind at dawn'], []]);
  await engram('review', 'projects', 'split', projectId);
  expect([await notice(), await facts('review')]).toEqual([false, []]);
  expect((await engram('mill', 'projects', 'split', 'mill')).code).toBe(2);
});

test('what release 0.4.0 has mixed comes apart, and a split moves its corrections @slow', async () => {
  const { space, at, engram, remote, facts, id, projectId } = await newMill();
  cpSync(at('mill'), at('kiln'), { recursive: true });
  rmSync(at('kiln/.git/engram-clones'));
  remote('kiln', 'kiln');
  const metadata = {
    engram_project: projectId,
    engram_project_name: 'mill',
    engram_remembered: true,
    'engram.supersedes': id,
  };
  await lab.client(space).remember('Fire at dawn', { id: 'mixed', metadata });
  expect(await facts('kiln')).toEqual([]);
  const split = (...more: string[]) => engram('kiln', 'projects', 'split', 'mill', ...more);
  expect((await split()).out).toMatch(/mixed.*Fire at dawn/);
  expect((await split('--take', 'mixed', 'mistyped')).code).toBe(2);
  await split('--take', 'mixed');
  expect([await facts('mill'), await facts('kiln')]).toEqual([['Grind at dawn'], ['Fire at dawn']]);
});

test('a merge of release 0.4.0 still holds', async () => {
  const { at, engram, remote, facts } = await newMill(true, { hasNote: false });
  remote('works', 'works');
  await engram('works', 'projects', 'merge', 'mill');
  rmSync(at('works/.git/engram-clones'));
  expect(await facts('works')).toEqual(['Grind at dawn']);
});

test("two repositories of personal notes do not remove each other's @slow", async () => {
  const { engram, remote, sync } = await newMill();
  remote('diary');
  for (const path of ['mill', 'diary']) await engram(path, 'projects', 'merge', 'personal');
  await sync('mill', 'oats');
  expect(await sync('diary', 'walk')).toEqual(['oats', 'walk']);
});

test('a chat has the project of its folder, and keeps that of a worktree that is gone @slow', async () => {
  const { space, at, engram } = await newMill();
  const imported = async (folder: string, ...texts: string[]) => {
    const records = texts.map((content) => ({
      parentUuid: null,
      uuid: content,
      cwd: at(folder),
      type: 'user',
      message: { content },
    }));
    lab.write(`${space}/chat.jsonl`, records.map((record) => `${JSON.stringify(record)}\n`).join(''));
    await engram('mill', 'import', at('chat.jsonl'));
    return (await lab.list(space)).find(({ content }) => content === `User: ${texts.at(-1)}`)?.metadata?.[
      'engram_project_name'
    ];
  };
  lab.write(`${space}/fix/.git`, 'gitdir: ../mill/.git/worktrees/fix');
  expect([await imported('scripts', 'one'), await imported('fix', 'two')]).toEqual(['scripts', 'mill']);
  rmSync(at('fix'), { recursive: true });
  expect(await imported('fix', 'two', 'three')).toBe('mill');
});

test('a clone at the former path of a checkout has nothing of that, until a merge @slow', async () => {
  const { at, engram, remote, facts, sync, projectId } = await newMill(false);
  renameSync(at('mill'), at('works'));
  remote('mill', 'kiln');
  expect([await facts('mill'), await sync('mill', 'clay')]).toEqual([[], ['clay', 'rye']]);
  await engram('mill', 'projects', 'merge', projectId);
  expect(await facts('mill')).toEqual(['Grind at dawn']);
  expect([(await engram('mill', 'projects', 'split', projectId)).code, await facts('mill')]).toEqual([0, []]);
});

test("a submodule and a subfolder get their parent's facts, and another repository inside does not @slow", async () => {
  const { space, remote, remember, facts, id } = await newMill();
  for (const name of ['web', 'scratch']) remote(`mill/vendor/${name}`, name);
  lab.write(`${space}/mill/.gitmodules`, '[submodule "web"]\r\n\tpath = vendor/web\r\n');
  await remember('mill/vendor/web', 'Serve over TLS');
  await remember('mill/vendor/web', 'Grind at noon', { supersedes: id });
  await remember('thesis', 'Cite in APA style');
  await remember('thesis/two', 'Add a figure');
  expect(await Promise.all(['mill', 'mill/vendor/web', 'mill/vendor/scratch', 'thesis/one/draft'].map(facts))).toEqual([
    ['Grind at noon'],
    ['Grind at noon', 'Serve over TLS'],
    [],
    ['Cite in APA style'],
  ]);
});

test.each(someOf([false, true]))(
  'a project that opts out is neither captured nor seen elsewhere (in Git: %s) @slow',
  async (isGit) => {
    const { space, at, engram, remote, remember } = await newMill();
    for (const path of ['bank', 'bank/old']) if (isGit) remote(path, path);
    lab.write(`${space}/bank/old/file`, '');
    const { id } = await remember('bank', 'The merger is at dawn');
    // As release 0.5.0 stored them, and enough to fill a recall.
    const { engram_within: _, ...metadata } = projectMetadata(
      await projectOfAgent({ HOME: lab.home, CLAUDE_PROJECT_DIR: at('bank/old') }, async () => []),
    );
    const client = lab.client(space);
    await Promise.all(Array.from({ length: 30 }, (_, n) => client.remember(`merger at dawn ${n}`, { metadata })));
    const tagged = await client.remember('Opens at nine', { tags: ['Bank'] });
    const noted = { code: 0, err: expect.stringContaining('(1 in all)') };
    expect(await engram('bank', 'projects', 'opt-out')).toMatchObject(noted);
    await client.forget(tagged.id);
    remote('bank/new', 'new');
    await remember('bank/new', 'The merger is secret');
    const captured = async (path: string) => {
      const record = { parentUuid: null, uuid: path, cwd: at(path), type: 'user', message: { content: 'Hello' } };
      lab.write(`${space}/chat.jsonl`, `${JSON.stringify(record)}\n`);
      return JSON.parse((await engram('mill', 'import', at('chat.jsonl'), '--json')).out).stored;
    };
    expect([await captured('bank'), await captured('bank/new'), await captured('mill')]).toEqual([0, 0, 1]);
    for (const other of [await lab.agent(space, `${space}/mill`), await lab.agent(space, '.')]) {
      expect(await other.texts('merger at dawn', { project: 'mill' })).toEqual(['Grind at dawn']);
      expect((await other.call('list_memories', { project: 'mill' })).memories).toHaveLength(3);
      for (const project of ['bank', 'old', 'new']) expect(await other.texts('merger', { project })).toEqual([]);
      for (const tool of ['list_memories', 'memory_history'])
        expect((await other.call(tool, { id, project: 'bank' })).memories).toEqual([]);
      expect(await other.call('forget', { id, project: 'bank' })).toEqual({ forgotten: false });
    }
    const own = await lab.agent(space, `${space}/bank`);
    expect(await own.texts('merger')).toContain('The merger is at dawn');
    await expect(own.call('forget', { id: (await own.recall('opted out'))[0].id })).rejects.toThrow('opt-in');
    expect((await engram('bank/new', 'projects', 'opt-in')).code).toBe(2);
    await engram('bank', 'projects', 'opt-in');
    expect(await captured('bank')).toBe(1);
    expect(await (await lab.agent(space, `${space}/mill`)).texts('secret', { project: 'new' })).toEqual([
      'The merger is secret',
    ]);
  },
);

test('the tools and hooks show keys, change one at a time, and refuse a version that was replaced @slow', async () => {
  const { space, engram, remote, projectId } = await newMill();
  const [client, tools] = [lab.client(space), await lab.agent(space, `${space}/mill`)];
  const put = (key: string) =>
    client.put(key, 'Eats no meat', { tags: ['pinned'], metadata: { engram_project: projectId } });
  const [{ id }] = [await put('ada'), await put('bo')];
  const values = async () =>
    (await tools.recall('eats', { project: 'kiln' })).map(({ key, content }) => `${key}: ${content}`).sort();
  expect(await values()).toEqual(['ada: Eats no meat', 'bo: Eats no meat']);
  expect((await engram('mill', 'remind')).out.match(/\(key "\w+"\): Eats/g)).toHaveLength(2);
  const corrected = await tools.remember('Eats fish', { supersedes: id });
  expect(corrected).toMatchObject({ key: 'ada' });
  await expect(tools.remember('Eats eggs', { supersedes: id })).rejects.toThrow(corrected.id);
  expect(await tools.call('forget', { id })).toEqual({
    forgotten: false,
    warning: expect.stringContaining(corrected.id),
  });
  remote('kiln', 'kiln');
  expect(await engram('kiln', 'projects', 'split', projectId, '--take', corrected.id)).toMatchObject({ code: 0 });
  expect(await values()).toEqual(['ada: Eats fish', 'bo: Eats no meat']);
});
