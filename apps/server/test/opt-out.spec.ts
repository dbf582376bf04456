/** What other projects see of one that has opted out. */
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startNotesLab, type NotesLab } from './notes-lab.js';

let lab: NotesLab;
let count = 0;
beforeAll(async () => void (lab = await startNotesLab()));
afterAll(() => lab.close());

/** The projects `clinic` and `shop`, whose agents share a space. */
function newProjects({ isGit = true } = {}) {
  const space = `opt-out-${count++}`;
  const at = (path: string) => join(lab.home, space, path);
  for (const name of ['clinic', 'shop'])
    if (isGit) lab.repository(`${space}/${name}`, `git@git.example:${space}/${name}`);
    else lab.write(`${space}/${name}/file`, '');
  const engram = (path: string, argv: string[], stdin = '') =>
    lab.engram([...argv, ...(argv.includes('--space') ? [] : ['--space', space])], { directory: at(path), stdin });
  const agent = (path: string, usual = space) => lab.agent(usual, `${space}/${path}`);
  const seenBy = async (path: string, usual = space) =>
    (await agent(path, usual)).texts('zebra', { project: 'clinic' });
  const optOut = () => engram('clinic', ['projects', 'opt-out']);
  return { space, at, engram, agent, seenBy, optOut };
}

test('a forget by filter neither counts nor removes an opt-out', async () => {
  const { engram, agent, seenBy, optOut } = newProjects();
  await (await agent('clinic')).remember('The zebra files are on the ward');
  await optOut();
  for (const mode of ['--dry-run', '--yes'])
    expect((await engram('shop', ['forget', '--tag', 'pinned', mode])).out).toContain(' 0 memories');
  expect(await seenBy('shop')).toEqual([]);
});

test('the deletion of a space names the opt-outs that go with it', async () => {
  const { space, optOut } = newProjects();
  await optOut();
  expect((await lab.engram(['spaces', 'delete', space, '--dry-run'])).err).toContain('the opt-out of "clinic"');
});

test('an opt-out holds in a space that the project uses later, until opt-in', async () => {
  const { space, engram, agent, seenBy, optOut } = newProjects();
  const later = `${space}-later`;
  await optOut();
  await (await agent('clinic', later)).remember('The zebra rota is in the diary');
  expect(await seenBy('shop', later)).toEqual([]);
  await engram('clinic', ['projects', 'opt-in']);
  expect(await seenBy('shop', later)).toHaveLength(1);
});

test('it holds there also for a connection that is locked to that space', async () => {
  const { space, agent, optOut } = newProjects();
  await optOut();
  await (await agent('clinic', `${space}-later`)).remember('The zebra rota is in the diary');
  expect(await (await lab.agent(`${space}-later`, `${space}/shop`, 'variable', true)).texts('zebra')).toEqual([]);
});

test('no chat of the project is imported into a new space', async () => {
  const { space, at, engram, optOut } = newProjects();
  await optOut();
  const chat = { parentUuid: null, uuid: 'a', cwd: at('clinic'), type: 'user', message: { content: 'Hello' } };
  const { err } = await engram('shop', ['import', '-', '--space', `${space}-later`], `${JSON.stringify(chat)}\n`);
  expect(err).toContain('its project has opted out');
});

test('an opt-out that is only in the usual space of the agents holds in their other spaces', async () => {
  const { space, agent, optOut } = newProjects();
  await optOut();
  for (const { id } of await lab.list('default')) await lab.client('default').forget(id);
  await (await agent('clinic')).remember('The zebra rota is in the diary', { space: `${space}-later` });
  expect(await (await agent('shop')).texts('zebra', { space: `${space}-later` })).toEqual([]);
});

test('an opt-out covers `engram store` in the checkout, also from before', async () => {
  const { engram, seenBy, optOut } = newProjects();
  await engram('clinic', ['store', 'The zebra contract ends in June']);
  expect(await seenBy('shop')).toHaveLength(1);
  await optOut();
  expect(await seenBy('shop')).toEqual([]);
  expect(await seenBy('clinic')).toHaveLength(1);
});

test('`engram store` says when its correction is seen in spite of the opt-out', async () => {
  const { space, engram, optOut } = newProjects();
  await lab.client(space).remember('The zebra is out', { id: 'shared' });
  await engram('clinic', ['store', 'The zebra is ill', '--id', 'own']);
  await optOut();
  const correct = async (id: string) => (await engram('clinic', ['store', 'It is well', '--supersedes', id])).err;
  expect(await correct('shared')).toContain('other projects see this correction');
  expect(await correct('own')).not.toContain('other projects');
});

test('an agent is told when its correction is seen in spite of the opt-out', async () => {
  const { space, agent, optOut } = newProjects();
  await lab.client(space).remember('The zebra is out', { id: 'shared' });
  await optOut();
  const correct = async (path: string, supersedes: string) =>
    (await agent(path)).call('remember', { content: `The zebra is in the ${path}`, supersedes });
  const { id, warning } = await correct('clinic', 'shared');
  expect(warning).toContain('other projects see this correction');
  expect((await correct('shop', id)).warning).toBeUndefined();
});

test('sessions elsewhere begin without what is pinned there, but with what is tagged personal', async () => {
  const { space, at, engram, optOut } = newProjects();
  await optOut();
  await engram('clinic', ['store', 'The zebra door has a code', '--tag', 'pinned']);
  await engram('clinic', ['store', 'Answer in Welsh', '--tag', 'personal']);
  const { out } = await lab.engram(['remind', '--space', space], { env: { CLAUDE_PROJECT_DIR: at('shop') } });
  expect(out).toContain('Welsh');
  expect(out).not.toContain('zebra');
});

test('a store with an id can be repeated from another directory', async () => {
  const { engram } = newProjects();
  for (const path of ['clinic', 'shop', '../']) expect((await engram(path, ['store', 'x', '--id', 'x'])).code).toBe(0);
  expect((await engram('shop', ['store', 'y', '--id', 'x'])).code).toBe(1);
});

test.each([
  ['rows.csv', 'note\nA zebra row\n', true],
  ['keys.jsonl', '{"key":"a","content":"A zebra value"}\n', true],
  ['tickets.json', '[{"title":"A zebra ticket"}]', true],
  ['notes.md', '- A zebra note\n', false],
])('an opt-out covers an import of %s from its folder', async (name, text, isGit) => {
  const { space, at, engram, seenBy, optOut } = newProjects({ isGit });
  lab.write(`${space}/clinic/${name}`, text);
  await engram('../', ['import', at(`clinic/${name}`)]);
  await optOut();
  expect(await seenBy('shop')).toEqual([]);
  expect(await seenBy('clinic')).toHaveLength(1);
});

test('the rows of an import in the checkout take no places in recalls elsewhere @slow', async () => {
  const { engram, seenBy, optOut } = newProjects();
  await optOut();
  const rows = Array.from({ length: 30 }, (_, at) => `zebra,${at}\n`).join('');
  await engram('clinic', ['import', '-'], `note,bed\n${rows}`);
  await engram('shop', ['store', 'We sell a wooden zebra and other toys for small children']);
  expect(await seenBy('shop')).toEqual([expect.stringContaining('wooden')]);
});

test('an opt-out says that it cannot cover the rows of an earlier release', async () => {
  const { space, optOut } = newProjects();
  await lab.client(space).remember('A zebra row', { id: 'row-1' });
  expect((await optOut()).err).toContain('whose place is not recorded (1 in all)');
});

test('an export keeps the opt-out, and is restored unchanged in any directory @slow', async () => {
  const { space, engram, seenBy, optOut } = newProjects();
  await lab.client(space).remember('A zebra is striped');
  await engram('clinic', ['store', 'The zebra contract ends in June']);
  await optOut();
  for (const { id } of await lab.list('default')) await lab.client('default').forget(id);
  await engram('clinic', ['import', '-', '--space', `${space}-copy`], (await engram('shop', ['export'])).out);
  expect(await seenBy('shop', `${space}-copy`)).toEqual(['A zebra is striped']);
});
