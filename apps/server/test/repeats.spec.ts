/** Which memories are one when an agent repeats itself, and which calls it is offered for the others. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startNotesLab, type NotesLab } from './notes-lab.js';

let lab: NotesLab;
beforeAll(async () => {
  lab = await startNotesLab();
  for (const name of ['shop', 'clinic']) lab.repository(name, `git@git.example:acme/${name}`);
});
afterAll(() => lab.close());

const [node18, node20, node22] = [18, 20, 22].map((version) => `The service runs on Node ${version}`);
const offeredIn = ({ warning = '' }) => JSON.parse(/call forget with (\{.*?\})/.exec(warning)?.[1] ?? 'null');
let spaces = 0;

async function newSpace() {
  const space = `repeats-${spaces++}`;
  const [client, shop] = [lab.client(space), await lab.agent(space, 'shop')];
  const { id } = await shop.remember('Tea is at five');
  const { metadata: origin } = await client.get(id);
  await client.forget(id);
  return {
    space,
    client,
    shop,
    /** As release 0.7.0 stored a call of remember. */
    earlier: async (content: string, more = {}, tags: string[] = []) =>
      (await client.remember(content, { tags, metadata: { ...origin, ...more } })).id,
    current: async () => (await lab.list(space)).filter(({ superseded }) => !superseded).map(({ id }) => id),
  };
}

test.each([{ when: '2026-05-01T09:00:00.123Z' }, { source: 'README.md' }, { expires: '2099-01-01' }])(
  'a text with %j is known when it is said without, and one correction ends it',
  async (details) => {
    const { shop, current } = await newSpace();
    const first = await shop.remember(node18, details);
    expect(await shop.remember(node18)).toMatchObject({ known: true });
    const correction = await shop.remember(node20, { supersedes: first.id });
    expect(await current()).toEqual([correction.id]);
  },
);

test('another explicit time makes another memory, which is not known, and a repeat without a time continues the latest', async () => {
  const { shop, current } = await newSpace();
  const [may, april] = [
    await shop.remember(node18, { when: '2026-05-01' }),
    await shop.remember(node18, { when: '2026-04-01' }),
  ];
  const repeat = await shop.remember(node18);
  const june = await shop.remember(node18, { when: '2026-06-01' });
  expect([may, april, repeat, june].map(({ known }) => known)).toEqual([undefined, undefined, true, undefined]);
  await shop.call('forget', { id: repeat.id });
  expect(await current()).toEqual([april.id, june.id]);
});

test('a repeat keeps the source, and the time of an event that is to come', async () => {
  const { shop } = await newSpace();
  await shop.remember(node22, { source: 'plan.md', when: '2099-05-01' });
  await shop.remember(node22, { tags: ['runtime'] });
  expect(await shop.recall('Node', { after: '2099-01-01' })).toMatchObject([{ source: 'plan.md', tags: ['runtime'] }]);
});

test("an application's record with the same text is not called known, because no correction ends it", async () => {
  const { client, shop } = await newSpace();
  await client.remember(node18);
  expect(await shop.remember(node18)).not.toHaveProperty('known');
});

test('the forget of a correction takes the note that it has corrected, and no other; an import leaves it out', async () => {
  const { space, shop } = await newSpace();
  lab.write('shop/notes.md', `- ${node18}\n- The shop opens at nine\n`);
  const load = (...more: string[]) => lab.engram(['import', `${lab.home}/shop/notes.md`, '--space', space, ...more]);
  await load('--sync');
  const { id } = await shop.remember(node20, { supersedes: (await shop.recall('Node'))[0].id });
  await shop.call('forget', { id });
  await load('--sync');
  expect(await lab.list(space)).toMatchObject([{ content: expect.stringContaining('opens at nine') }]);
  await load('--restore');
  expect(await shop.texts('Node')).toEqual([expect.stringContaining(node18)]);
});

test('without keys there is one owner, also of what keys have stored', async () => {
  const { client, shop, current } = await newSpace();
  const metadata = { engram_project: 'personal', engram_remembered: true, engram_owner: ['key', 'former'] };
  await client.remember(node18, { id: '01MBTSXESXFACT00MNG496KA4T', tags: ['personal'], metadata });
  const repeat = await shop.remember(node18, { tags: ['personal'] });
  expect([repeat.known, await current()]).toEqual([true, [repeat.id]]);
});

test('a forget by filter takes the earlier versions of its matches', async () => {
  const { space, shop, client, current } = await newSpace();
  const bystander = await client.remember(node18);
  const { id } = await shop.remember(node18);
  await shop.remember(node20, { supersedes: id });
  await shop.remember(node20, { tags: ['runtime'] });
  const forget = (flag: string) => lab.engram(['forget', '--tag', 'runtime', '--space', space, flag]);
  expect((await forget('--dry-run')).out).toBe(`would forget 1 memory and 2 earlier versions of ${space}\n`);
  expect(await lab.list(space)).toHaveLength(4);
  await forget('--yes');
  expect(await current()).toEqual([bystander.id]);
});

test('a repeat keeps the pin and the tags of the fact', async () => {
  const { shop } = await newSpace();
  await shop.remember(node18, { tags: ['pinned', 'runtime'] });
  await shop.remember(node18, { tags: ['images'] });
  expect(await shop.recall('Node')).toMatchObject([{ tags: ['images', 'pinned', 'runtime'] }]);
});

test('a repeat continues a fact that the page has pinned, and the command line forgets all of it', async () => {
  const { space, client, shop, current } = await newSpace();
  const { id, whenMs, metadata } = await client.get((await shop.remember(node18)).id);
  await client.remember(node18, { whenMs, tags: ['pinned'], metadata: { ...metadata, 'engram.supersedes': id } });
  const repeat = await shop.remember(node18, { tags: ['runtime'] });
  expect(await current()).toEqual([repeat.id]);
  await lab.engram(['forget', repeat.id, '--space', space]);
  expect(await lab.list(space)).toEqual([]);
});

test('a repeat continues all copies of an earlier release, so its correction ends them', async () => {
  const { space, shop, earlier, current } = await newSpace();
  const foreign = await (await lab.agent(space, 'clinic')).remember(node18);
  await earlier(node18);
  await earlier(node18);
  const repeat = await shop.remember(node18, { tags: ['runtime'] });
  const correction = await shop.remember(node20, { supersedes: repeat.id });
  expect(await current()).toEqual([foreign.id, correction.id]);
});

test('no call is offered for a copy whose forget would take another text', async () => {
  const { shop, earlier } = await newSpace();
  const corrected = await earlier(node20, { 'engram.supersedes': await earlier(node18) });
  const correction = await shop.remember(node22, { supersedes: await earlier(node20) });
  expect([correction.same_text, offeredIn(correction)]).toMatchObject([[{ id: corrected }], null]);
});

test.each(['remember', 'forget'])('%s offers a call for a copy of an earlier release', async (tool) => {
  const { shop, earlier, current } = await newSpace();
  const [first] = [await earlier(node18), await earlier(node18)];
  const result = await shop.call(tool, tool === 'forget' ? { id: first } : { content: node20, supersedes: first });
  await shop.call('forget', offeredIn(result));
  expect(await current()).toEqual(tool === 'forget' ? [] : [result.id]);
});

test('no call is offered for the repeat of a correction', async () => {
  const { shop, earlier } = await newSpace();
  await earlier(node20, { 'engram.supersedes': await earlier(node18) });
  const repeat = await shop.remember(node20, { tags: ['runtime'] });
  const first = await earlier(node20);
  const correction = await shop.remember(node22, { supersedes: first });
  expect([correction.same_text, offeredIn(correction)]).toMatchObject([[{ id: repeat.id }], null]);
});

test("the correction of a personal memory offers a call for the project's copy, and its forget does not", async () => {
  const { space, shop, current } = await newSpace();
  const foreign = await (await lab.agent(space, 'clinic')).remember(node18);
  const { id } = await shop.remember(node18, { tags: ['personal'] });
  await shop.remember(node18);
  expect(offeredIn(await shop.call('forget', { id, dry_run: true }))).toBeNull();
  const correction = await shop.remember(node20, { supersedes: id });
  await shop.call('forget', offeredIn(correction));
  expect(await current()).toEqual([foreign.id, correction.id]);
});

test("a project's correction names a personal copy, offers no call for it, and comes before it", async () => {
  const { shop } = await newSpace();
  const [rule, better] = ['Run the tests with npm test', 'The suite moved to vitest: use pnpm check for all tests'];
  const { id } = await shop.remember(rule, { tags: ['personal'] });
  const correction = await shop.remember(better, { supersedes: (await shop.remember(rule)).id });
  expect([correction.same_text, offeredIn(correction)]).toMatchObject([[{ id }], null]);
  expect(await shop.texts('how do I run the tests')).toEqual([better, rule]);
});

test('the forget of an outdated version offers no call for the present value', async () => {
  const { shop, current } = await newSpace();
  const { id } = await shop.remember(node18);
  const correction = await shop.remember(node20, { supersedes: id });
  const again = await shop.remember(node18);
  expect(offeredIn(await shop.call('forget', { id }))).toBeNull();
  expect(await current()).toEqual([correction.id, again.id]);
});

test('a text that is said again as a correction is one memory, whose first id leads to the correction', async () => {
  const { shop, current } = await newSpace();
  const [old, said] = [await shop.remember(node18), await shop.remember(node20)];
  const { id } = await shop.remember(node20, { supersedes: old.id });
  expect(await current()).toEqual([id]);
  expect((await shop.call('memory_history', { id: said.id })).memories).toMatchObject([{ id: said.id }, { id }]);
});

test('a repeat after an expiry is a new memory @slow', async () => {
  const { client, shop, current } = await newSpace();
  const { id } = await shop.remember(node18, { expires: new Date(Date.now() + 3_000).toISOString() });
  await expect.poll(() => client.get(id), { timeout: 120_000 }).toBeUndefined();
  const again = await shop.remember(node18);
  expect([again.known, await current()]).toEqual([undefined, [again.id]]);
});

test("the corrections of two of an application's records stay apart", async () => {
  const { client, shop, current } = await newSpace();
  const corrections = [];
  for (const id of ['order-17', 'order-18']) {
    await client.remember('Shipped by courier', { id });
    corrections.push((await shop.remember('Delivered to the door', { supersedes: id })).id);
  }
  await shop.remember('Returned', { supersedes: corrections[0] });
  expect(await current()).toContain(corrections[1]);
});

test('a fact that is taken into another project leaves no repeat behind', async () => {
  const { space, shop } = await newSpace();
  await shop.remember(node18);
  const { id } = await shop.remember(node18, { tags: ['runtime'] });
  const env = { CLAUDE_PROJECT_DIR: `${lab.home}/mill` };
  lab.repository('mill', 'git@git.example:acme/mill');
  await lab.engram(['projects', 'split', 'shop', '--take', id, '--space', space], { env });
  expect(await shop.recall('Node', { project: 'mill' })).toMatchObject([{ other_project: 'mill' }]);
});

test.each([0, -1])('a forget of id %i ends a fact that was said more often than a version lists @slow', async (at) => {
  const { space, shop } = await newSpace();
  const ids = [];
  for (let turn = 0; turn < 60; turn++) ids.push((await shop.remember(node18, { tags: [`t${turn}`] })).id);
  expect(await shop.call('forget', { id: ids.at(at) })).toEqual({ forgotten: true, copies: 59 });
  expect(await lab.list(space)).toEqual([]);
});

test('a recall by time finds a statement that was repeated later, until it is corrected', async () => {
  const { space, client, shop } = await newSpace();
  const first = await client.get((await shop.remember(node18)).id);
  await shop.remember('Tea is at five');
  await expect.poll(Date.now).toBeGreaterThan(first.whenMs);
  const before = new Date().toISOString();
  const repeat = await shop.remember(node18);
  const found = async (time: string) => {
    const { out } = await lab.engram(['recall', 'Node', '--before', time, '--space', space, '--json']);
    const hits = [await shop.recall('Node', { before: time }), JSON.parse(out).memories];
    return hits.map((each) => each.filter(({ content }) => content === node18).map(({ id }) => id));
  };
  expect(await found(before)).toEqual([[first.id], [first.id]]);
  expect(await found('2999-01-01')).toEqual([[repeat.id], [repeat.id]]);
  await shop.remember(node20, { supersedes: repeat.id });
  expect(await found(before)).toEqual([[], []]);
});
