/** What an agent reads and changes of other projects. */
import { memoryTools, clientMemories } from '@engram/agents/mcp';
import { Client, InMemoryTransport } from '@modelcontextprotocol/client';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startNotesLab, type NotesLab } from './notes-lab.js';

let lab: NotesLab;
beforeAll(async () => {
  lab = await startNotesLab();
  for (const name of ['shop', 'clinic']) lab.repository(name, `git@git.example:acme/${name}`);
  lab.repository('other/shop', 'git@git.example:rival/shop');
});
afterAll(() => lab.close());

const plan = 'The night shift ends in March';
let spaces = 0;

async function newSpace() {
  const space = `reach-${spaces++}`;
  const [shop, clinic] = [await lab.agent(space, 'shop'), await lab.agent(space, 'clinic')];
  const { id } = await clinic.remember(plan);
  return { space, shop, clinic, id, client: lab.client(space) };
}

test("a recall only counts another project's hits, also if its query has that name, and shows them on request", async () => {
  const { shop, clinic, client } = await newSpace();
  const { metadata } = await client.get((await clinic.remember('Tea is at five')).id);
  await client.remember('User: Draft the night shift', { id: 'turn.0123456789abcdef.1', metadata });
  expect(await shop.call('recall', { query: 'night shift of the clinic' })).toEqual({ memories: [], elsewhere: 2 });
  expect(await shop.call('list_memories', {})).toEqual({ memories: [] });
  const asked = await shop.call('recall', { query: 'night shift', project: 'Clinic' });
  expect(asked).toEqual({ memories: Array(2).fill(expect.objectContaining({ other_project: 'clinic' })) });
});

test.each([
  ['list_memories', 'id'],
  ['list_memories', 'around'],
  ['memory_history', 'id'],
  ['forget', 'id'],
])("%s refuses another project's %s", async (tool, argument) => {
  const { shop, clinic, id } = await newSpace();
  await expect(shop.call(tool, { [argument]: id })).rejects.toThrow('belongs to another project');
  await expect(shop.call(tool, { [argument]: id, project: 'shop' })).rejects.toThrow('belongs to another project');
  expect(await clinic.texts('night shift')).toEqual([plan]);
});

test("a forget with another project's id among its ids deletes nothing", async () => {
  const { space, shop, id } = await newSpace();
  const own = await shop.remember('Tea is at five');
  await expect(shop.call('forget', { id: own.id, also: [id] })).rejects.toThrow('nothing was changed');
  expect(await lab.list(space)).toHaveLength(2);
});

test('a call that names the project corrects and forgets there', async () => {
  const { space, shop, clinic, id } = await newSpace();
  const correction = await shop.remember('The night shift stays', { supersedes: id, project: 'clinic' });
  expect([await shop.texts('night shift'), await clinic.texts('night shift')]).toEqual([[], ['The night shift stays']]);
  await shop.call('forget', { id: correction.id, project: 'clinic' });
  expect(await lab.list(space)).toEqual([]);
});

test("no result of a write has another project's text or id", async () => {
  const { shop, id } = await newSpace();
  const personal = await shop.remember(`${plan} too`, { tags: ['personal'] });
  const same = await shop.remember(plan, { tags: ['personal'] });
  const results = [personal, same, await shop.call('forget', { id: same.id })];
  expect(JSON.stringify(results)).not.toContain(id);
});

test('the forget of a personal correction spares the version of a project that the call does not name', async () => {
  const { space, shop, clinic, id } = await newSpace();
  const correction = await clinic.remember('No night shifts', { supersedes: id, tags: ['personal'] });
  expect(await shop.call('memory_history', { id: correction.id })).toMatchObject({ memories: [{ id: correction.id }] });
  expect((await shop.call('forget', { id: correction.id })).warning).toContain('belongs to another project');
  expect(await lab.list(space)).toMatchObject([{ id }]);
});

test("the agent's own name does not open a project with the same name", async () => {
  const { space, shop } = await newSpace();
  await (await lab.agent(space, 'other/shop')).remember('Tea is at five');
  expect(await shop.texts('tea', { project: 'shop' })).toEqual([]);
});

test('a project that has opted out is neither counted nor shown on request', async () => {
  const { space, shop, id } = await newSpace();
  const env = { CLAUDE_PROJECT_DIR: `${lab.home}/clinic` };
  await lab.engram(['projects', 'opt-out', '--space', space], { env });
  for (const project of [undefined, 'clinic']) {
    expect(await shop.call('recall', { query: 'night shift', project })).toEqual({ memories: [] });
    expect(await shop.call('forget', { id, project })).toEqual({ forgotten: false });
  }
  await lab.engram(['projects', 'opt-in', '--space', space], { env });
});

test('a connection without a project gets the personal memories and those without a project', async () => {
  const { space, clinic, client } = await newSpace();
  await clinic.remember('I avoid the night shift', { tags: ['personal'] });
  await client.remember('A night shift has eight hours');
  const agent = new Client({ name: 'desktop', version: '1' });
  const [near, far] = InMemoryTransport.createLinkedPair();
  await Promise.all([memoryTools(clientMemories({ url: lab.url, space })).connect(far), agent.connect(near)]);
  const { structuredContent } = await agent.callTool({ name: 'recall', arguments: { query: 'night shift' } });
  expect(structuredContent).toMatchObject({ memories: { length: 2 }, elsewhere: 1 });
  expect(JSON.stringify(structuredContent)).not.toContain(plan);
});

test.each([3, 300])('the better hits of %i projects do not crowd out the own one', async (projects) => {
  const { shop, client } = await newSpace();
  const own = 'Among many other things, the shop has a night porter';
  await shop.remember(own);
  const foreign = (at: number) =>
    client.remember(`Night shift ${at}`, { metadata: { engram_project: `p${at % projects}` } });
  await Promise.all(Array.from({ length: 300 }, (_, at) => foreign(at)));
  expect(await shop.texts('night shift')).toEqual([own]);
});
