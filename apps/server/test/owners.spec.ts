/** Whose a personal memory is, on a real node with keys. */
import { join } from 'node:path';
import { EngramClient } from '@engram/client';
import { createMemoryClient } from '@engram/rpc';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { ask, create, localAccess } from './access-fixtures.js';
import { startNotesLab, type NotesLab } from './notes-lab.js';

let lab: NotesLab;
let keys: Record<'ada' | 'bo' | 'admin' | 'local', { id?: string; key: string }>;
beforeAll(async () => {
  lab = await startNotesLab({ ENGRAM_SERVER_AUTH_MODE: 'keys' });
  lab.repository('shop', 'git@git.example:acme/shop');
  const writer = () => create(lab.server, 'writer', ['*']);
  const admin = await create(lab.server, 'admin', ['*']);
  keys = { ada: await writer(), bo: await writer(), admin, local: localAccess(lab.server) };
});
afterAll(() => lab.close());

const rule = 'Answer in German';
const draft = { content: rule, tags: ['personal'] };
let spaces = 0;

function person(space: string, key: string, directory = 'shop') {
  const env = { ENGRAM_KEY: key, CLAUDE_PROJECT_DIR: join(lab.home, directory) };
  const engram = (...argv: string[]) => lab.engram([...argv, '--space', space], { env });
  const http = (method: string, path: string, body?: object, headers = {}) =>
    ask(lab.server, key, method, `/api/v1${path}`, body, { 'x-memory-space': space, ...headers });
  return {
    key,
    engram,
    http,
    client: new EngramClient({ url: lab.url, key, space }),
    agent: () => lab.agent(space, directory, 'variable', false, key),
    async mcp(name: string, given: object) {
      const message = { jsonrpc: '2.0', id: 1, method: 'tools/call', params: { name, arguments: given } };
      const accept = 'application/json, text/event-stream';
      const { text } = await ask(lab.server, key, 'POST', `/mcp?space=${space}`, message, { accept });
      const { result } = JSON.parse(/^data: (.*)$/m.exec(text)?.[1] ?? text);
      return result.structuredContent ?? { error: result.content[0].text };
    },
    async texts(query: string) {
      return (await (await this.agent()).texts(query)).toSorted();
    },
    session: async () => (await engram('remind')).out,
    async prompt(prompt: string) {
      const stdin = JSON.stringify({ prompt });
      return (await lab.engram(['remind', '--on', 'prompt', '--space', space], { env, stdin })).out;
    },
  };
}

function newSpace() {
  const space = `owners-${spaces++}`;
  const [ada, bo, admin, local] = [keys.ada, keys.bo, keys.admin, keys.local].map(({ key }) => person(space, key));
  return { space, ada, bo, admin, local };
}

const hasRule = (...people: ReturnType<typeof person>[]) =>
  Promise.all(people.map(async (each) => (await each.session()).includes(rule)));

test.each(
  Object.entries({
    HTTP: (ada) => ada.http('POST', '/memory', draft),
    'a batch': (ada) => Promise.all([ada.client.remember('Tea'), ada.client.remember(rule, { tags: ['personal'] })]),
    'a put': (ada) => ada.client.put('language', rule, { tags: ['personal'] }),
    async gRPC(ada, space) {
      const client = createMemoryClient({ address: lab.server.grpcAddress, key: ada.key });
      onTestFinished(() => client.close());
      await client.store({ draft: { ...draft, memorySpace: space } });
    },
    '/mcp': (ada) => ada.mcp('remember', draft),
    'engram mcp': async (ada) => (await ada.agent()).remember(`In every project, ${rule}`),
    'the first words at /mcp': (ada) => ada.mcp('remember', { content: `In every project, ${rule}` }),
    'engram store': (ada) => ada.engram('store', rule, '--tag', 'pinned'),
    "a claim to be another key's": (ada) =>
      ada.http('POST', '/memory', { ...draft, metadata: { engram_owner: ['key', 'unknown'] } }),
  }),
)("what is personal and comes by %s reaches only its owner's agents", async (_, store) => {
  const { space, ada, bo, admin } = newSpace();
  await store(ada, space);
  expect(await hasRule(ada, bo, admin)).toEqual([true, false, false]);
  expect((await ada.mcp('recall', { query: 'German' })).memories).toHaveLength(1);
  expect(await bo.mcp('recall', { query: 'German' })).toEqual({ memories: [] });
  expect(JSON.stringify(await (await bo.agent()).call('list_memories', {}))).not.toContain(rule);
});

test("the hook for prompts adds only the owner's and the project's @slow", async () => {
  const { space, ada, bo } = newSpace();
  lab.repository('clinic', 'git@git.example:acme/clinic');
  const adaElsewhere = person(space, ada.key, 'clinic');
  await ada.mcp('remember', { content: 'Invoices for Zanzibar need a stamp', tags: ['personal'] });
  await (await bo.agent()).remember('Invoices for Zanzibar need a seal');
  await (await adaElsewhere.agent()).remember('Invoices for Zanzibar need a ribbon');
  const needs = async (each) =>
    (await each.prompt('Write the invoices for Zanzibar')).match(/stamp|seal|ribbon/g)?.sort();
  await expect.poll(() => needs(ada), { timeout: 60_000 }).toEqual(['seal', 'stamp']);
  await expect.poll(() => needs(adaElsewhere), { timeout: 60_000 }).toEqual(['ribbon', 'stamp']);
  await expect.poll(() => needs(bo), { timeout: 60_000 }).toEqual(['seal']);
});

const [before, now] = ['The salary is 50', 'The salary is 60'];

test.each(
  Object.entries({
    async 'the command'(ada, tag) {
      await ada.engram('store', before, '--tag', tag, '--id', 'pay');
      await ada.engram('store', now, '--tag', 'money', '--supersedes', 'pay');
    },
    async 'a put'(ada, tag) {
      await ada.engram('store', before, '--tag', tag, '--key', 'pay');
      await ada.engram('store', now, '--tag', 'money', '--key', 'pay');
    },
    async 'a batch'(ada, tag) {
      const later = { tags: ['money'], metadata: { 'engram.supersedes': 'pay' } };
      await Promise.all([ada.client.remember(before, { id: 'pay', tags: [tag] }), ada.client.remember(now, later)]);
    },
    async '/mcp, which then unpins'(ada, tag) {
      const first = await ada.mcp('remember', { content: before, tags: [tag === 'personal' ? 'pinned' : tag] });
      const second = await ada.mcp('remember', { content: now, tags: ['money'], supersedes: first.id });
      await ada.mcp('remember', { content: now, tags: ['legal'], supersedes: second.id });
    },
  }),
)('a correction with other tags by %s has the readers of its memory', async (_, correct) => {
  const { ada, bo } = newSpace();
  await correct(ada, 'personal');
  expect([await ada.texts('salary'), await bo.texts('salary')]).toEqual([[now], []]);
  const [{ id }] = (await ada.mcp('recall', { query: 'salary' })).memories;
  expect((await bo.http('DELETE', `/memory/${id}`)).status).toBe(403);
  await ada.mcp('forget', { id });
  expect(await ada.texts('salary')).toEqual([]);

  const shared = newSpace();
  await correct(shared.ada, 'team');
  expect(await shared.bo.texts('salary')).toEqual([now]);
});

test('a personal text replaces nothing that is shared, and a shared text does', async () => {
  const { ada, bo, admin, local } = newSpace();
  const [adas, bos] = [await ada.agent(), await bo.agent()];
  const { id } = await adas.remember(before);
  const everybodys = await local.mcp('remember', draft);
  const own = await bos.remember('Tea', { tags: ['personal'] });
  const tags = ['personal'];
  for (const attempt of [
    () => bos.remember(now, { tags, supersedes: id }),
    () => bos.remember(`In every project, ${now}`, { supersedes: id }),
    () => adas.remember(before, { tags, supersedes: id }),
    () => bos.remember('Answer in Dutch', { tags, supersedes: everybodys.id }),
    ...[id, everybodys.id].map(
      (older) => () => admin.client.remember('Mine', { tags, metadata: { 'engram.supersedes': older } }),
    ),
    () => bo.client.remember(now, { metadata: { 'engram.supersedes': own.id, engram_earlier_versions: [id] } }),
  ])
    await expect(attempt()).rejects.toThrow('is shared, so a personal memory cannot replace it');
  expect([await ada.texts('salary'), await ada.texts('answer')]).toEqual([[before], [rule]]);
  await bos.remember(now, { supersedes: id });
  await local.mcp('remember', { content: 'Answer in Welsh', supersedes: everybodys.id });
  expect([await ada.texts('salary'), await ada.texts('answer')]).toEqual([[now], ['Answer in Welsh']]);
});

test('an admin imports a personal correction of a shared memory from a release without owners @slow', async () => {
  const from = newSpace();
  const { id } = await from.local.mcp('remember', { content: before });
  await from.local.mcp('remember', { content: now, tags: ['personal'], supersedes: id });
  const lines = (await from.local.engram('export')).out.trim().split('\n');
  const { admin } = newSpace();
  for (const count of [lines.findIndex((line) => line.includes(before)) + 1, lines.length]) {
    lab.write('chain.jsonl', lines.slice(0, count).join('\n'));
    await admin.engram('import', join(lab.home, 'chain.jsonl'));
  }
  expect(await admin.texts('salary')).toEqual([now]);
});

test("a pin makes one's own words personal, and leaves other memories shared", async () => {
  const { ada, bo } = newSpace();
  for (const [content, pinner] of [
    [before, ada],
    [now, bo],
  ]) {
    const { id } = await ada.mcp('remember', { content });
    await pinner.mcp('remember', { content, tags: ['pinned'], supersedes: id });
  }
  expect([await ada.texts('salary'), await bo.texts('salary')]).toEqual([[before, now], [now]]);
});

test('programs with any key pin, correct, unpin and put their records', async () => {
  const { ada, bo } = newSpace();
  let { id } = await ada.client.remember('Order 0');
  for (const [at, tag] of ['pinned', 'pinned', 'done', 'pinned', 'done'].entries()) {
    const { client } = at % 2 === 0 ? bo : ada;
    ({ id } = await client.remember(`Order ${at + 1}`, { tags: [tag], metadata: { 'engram.supersedes': id } }));
    await client.put('state', `State ${at}`, { tags: [tag] });
  }
  expect([await ada.texts('order'), await ada.texts('state')]).toEqual([['Order 5'], ['State 4']]);
});

test("a put overwrites neither another's personal value, nor a shared one by a personal one", async () => {
  const { ada, bo, admin } = newSpace();
  const put = (who, key, value, tag) => who.engram('store', `The city is ${value}`, '--key', key, '--tag', tag);
  await put(ada, 'city', 'Faro', 'personal');
  await put(ada, 'office', 'Linz', 'team');
  for (const [who, tag] of [
    [bo, 'personal'],
    [bo, 'team'],
    [admin, 'personal'],
  ])
    expect((await put(who, 'city', 'Graz', tag)).err).toContain('personal memory of another key');
  await expect(bo.client.put('city', 'Graz', { tags: ['personal'] })).rejects.toThrow('another key');
  expect((await put(bo, 'office', 'Graz', 'personal')).err).toContain('is shared');
  await put(ada, 'city', 'Porto', 'personal');
  await put(bo, 'office', 'Wels', 'team');
  expect(await ada.texts('city')).toEqual(['The city is Porto', 'The city is Wels']);
});

test("the command's filter forgets all that the key may, and says that others' stay", async () => {
  const { ada, bo } = newSpace();
  await ada.mcp('remember', { ...draft, tags: ['personal', 'style'] });
  const { id } = await bo.mcp('remember', { content: 'Answer in Dutch', tags: ['personal'] });
  await bo.mcp('remember', { content: 'Answer in Welsh', tags: ['style'], supersedes: id });
  await bo.mcp('remember', { content: 'Answer briefly', tags: ['style'] });
  for (const flag of ['--dry-run', '--yes'])
    expect(await bo.engram('forget', '--tag', 'style', flag)).toMatchObject({
      code: 0,
      out: expect.stringContaining('2 memories and 1 earlier version'),
      err: expect.stringContaining('other keys match too, and stay'),
    });
  expect([await ada.texts('answer'), await bo.texts('answer')]).toEqual([[rule], []]);
  expect(await ada.engram('forget', '--tag', 'style', '--yes')).toMatchObject({ code: 0, err: '' });
});

test('two people sync personal notes with one path, and each has their own @slow', async () => {
  const { space, ada, bo } = newSpace();
  const sync = async ({ key }, name: string, doctor: string) => {
    lab.write(`${name}/notes/n.md`, `# Health\n\nMy doctor is ${doctor}\n\n# Care\n\nSee a doctor yearly\n`);
    const options = { env: { ENGRAM_KEY: key, CLAUDE_PROJECT_DIR: join(lab.home, name, 'notes') } };
    expect(await lab.engram(['projects', 'merge', 'personal'], options)).toMatchObject({ code: 0 });
    const file = join(lab.home, name, 'notes/n.md');
    expect(await lab.engram(['import', file, '--sync', '--space', space], options)).toMatchObject({ code: 0 });
  };
  for (const name of ['ada', 'bo']) lab.repository(`${name}/notes`);
  await sync(ada, 'ada', 'Quill');
  for (const doctor of ['Penn', 'Reed']) await sync(bo, 'bo', doctor);
  const notesWith = (doctor: string) => ['yearly', doctor].map((word) => expect.stringContaining(word));
  expect([await ada.texts('doctor'), await bo.texts('doctor')]).toEqual([notesWith('Quill'), notesWith('Reed')]);
});

test('an agent is told the id of a project with the name of its own, and of no other', async () => {
  const { space, ada } = newSpace();
  for (const owner of ['one', 'two']) lab.repository(`${owner}/api`, `git@git.example:${owner}/api`);
  const [one, two] = await Promise.all(['one/api', 'two/api'].map((path) => person(space, ada.key, path).agent()));
  const { id } = await one.remember(before);
  await expect((await ada.agent()).call('forget', { id })).rejects.toThrow('give its name');
  const refusal = await two.call('forget', { id, project: 'api' }).catch(String);
  const project = /give its id \W+(\w+)/.exec(refusal)[1];
  expect((await two.remember(now, { supersedes: id })).warning).toContain(project);
  expect(await two.call('forget', { id, project })).toMatchObject({ forgotten: true });
});

test("a key cannot store a memory for another key's agents", async () => {
  const { ada, bo } = newSpace();
  await bo.http('POST', '/memory', { ...draft, metadata: { engram_owner: ['key', keys.ada.id] } });
  expect(await hasRule(ada, bo)).toEqual([false, false]);
});

test("two people's equal words are two memories, whichever way one of them is forgotten", async () => {
  const { ada, bo, admin } = newSpace();
  await ada.mcp('remember', draft);
  for (const forget of [(id) => bo.mcp('forget', { id }), (id) => admin.engram('forget', id)]) {
    const said = await bo.mcp('remember', draft);
    expect(said).not.toHaveProperty('known');
    await forget(said.id);
    expect(await hasRule(ada, bo)).toEqual([true, false]);
  }
});

test('what two keys say without a project is two memories, which both recall and correct', async () => {
  const { ada, bo } = newSpace();
  const content = 'I am allergic to peanuts';
  const { id } = await ada.mcp('remember', { content });
  const said = await bo.mcp('remember', { content });
  expect([said.known, (await bo.mcp('remember', { content, source: 'chat' })).known]).toEqual([undefined, true]);
  expect((await bo.mcp('forget', { id: said.id })).warning).not.toContain('call forget');
  expect((await bo.mcp('recall', { query: 'peanuts' })).memories).toEqual([expect.objectContaining({ id })]);
  expect(JSON.stringify(await bo.mcp('list_memories', {}))).not.toContain('engram_owner');
  const correction = await bo.mcp('remember', { content: 'Peanuts are fine', supersedes: id });
  await bo.mcp('forget', { id: correction.id });
  expect(await ada.mcp('list_memories', {})).toEqual({ memories: [] });
});

test("another writer neither corrects nor forgets it, and an admin's correction stays the owner's", async () => {
  const { space, ada, bo, admin } = newSpace();
  const { id } = await ada.mcp('remember', { content: 'Answer in Dutch', tags: ['personal'] });
  const own = await bo.client.remember('Tea is at five');
  const replacing = [{ 'engram.supersedes': id }, { 'engram.supersedes': own.id, engram_earlier_versions: [id] }];
  for (const metadata of replacing)
    expect((await bo.http('POST', '/memory', { content: 'No', metadata })).status).toBe(403);
  expect((await bo.http('DELETE', `/memory/${id}`)).status).toBe(403);
  expect((await bo.engram('forget', id, '--dry-run')).err).toContain('personal memory of another key');
  expect((await ada.engram('forget', id, '--dry-run')).out).toContain('would forget');
  const erasure = { tag: 'personal', confirm: true };
  expect((await bo.http('POST', `/spaces/${space}/forget`, erasure)).status).toBe(403);
  for (const other of [bo, admin]) {
    expect(await other.mcp('forget', { id })).toHaveProperty('error');
    expect(await other.mcp('remember', { content: 'No', supersedes: id })).toHaveProperty('error');
    expect(await other.mcp('memory_history', { id })).toEqual({ memories: [] });
  }
  expect(await ada.session()).toContain('Dutch');
  await admin.client.remember(rule, { space, tags: ['personal'], metadata: { 'engram.supersedes': id } });
  expect(await hasRule(ada, admin)).toEqual([true, false]);
});

test('a rotated key is the same owner, and the data directory has everything', async () => {
  const { space, local } = newSpace();
  const { id, key } = await create(lab.server, 'writer', [space]);
  await person(space, key).mcp('remember', draft);
  const rotated = await local.http('POST', `/keys/${id}/rotate`, {});
  expect(await hasRule(person(space, rotated.body.key), local)).toEqual([true, true]);
});

test("a memory without an owner is everybody's, also after a repeat or a retry with a key", async () => {
  const { ada, bo, local } = newSpace();
  const once = { 'idempotency-key': 'first' };
  const { body } = await local.http('POST', '/memory', { content: 'Be brief', tags: ['pinned'] }, once);
  expect((await ada.http('POST', '/memory', { content: 'Be brief', tags: ['pinned'] }, once)).body.id).toBe(body.id);
  await local.mcp('remember', draft);
  expect(await bo.mcp('remember', draft)).toMatchObject({ known: true });
  expect(await hasRule(ada, bo)).toEqual([true, true]);
});

test.each([undefined, {}, { user: 7 }, { text: 'x'.repeat(65_526) }])(
  'a program gets its pinned record as it has sent it, and any key stores it again or deletes it (%#)',
  async (metadata) => {
    const { ada, bo } = newSpace();
    const record = { id: 'order-17', content: 'Shipped', tags: ['pinned'], ...(metadata && { metadata }) };
    const { content, ...details } = record;
    const expected = (await ada.http('POST', '/memory', { ...record, id: 'plain', tags: ['other'] })).body.metadata;
    const seen = [
      (await ada.http('POST', '/memory', record)).body,
      (await bo.http('POST', '/memory', record)).body,
      (await Promise.all([bo.client.remember('Tea'), bo.client.remember(content, details)]))[1],
      (await bo.http('GET', '/memory/order-17')).body,
      (await bo.http('GET', '/memory?tag=pinned')).body[0],
      (await bo.http('GET', '/recall?q=shipped')).body.memories.find(({ id }) => id === record.id),
    ];
    expect(seen.map(({ id }) => id)).toEqual(Array(seen.length).fill(record.id));
    for (const each of seen) expect(each.metadata).toEqual(expected);
    expect((await bo.http('POST', '/memory', { ...record, content: 'Lost' })).status).toBe(409);
    expect((await bo.http('DELETE', '/memory/order-17')).status).toBe(204);
  },
);

test("an export keeps the owners, an admin's import restores them, and a writer's only its own @slow", async () => {
  const from = newSpace();
  await from.ada.mcp('remember', draft);
  await from.bo.mcp('remember', { content: 'Be brief', tags: ['personal'] });
  lab.write('owners.jsonl', (await from.bo.engram('export')).out);
  for (const [importer, expected] of [
    ['admin', [true, false]],
    ['bo', [false, false]],
  ]) {
    const to = newSpace();
    for (const each of [to, to, from])
      expect(await each[importer].engram('import', join(lab.home, 'owners.jsonl'))).toMatchObject({ code: 0 });
    expect(await hasRule(to.ada, to.bo)).toEqual(expected);
    expect(await to.bo.session()).toContain('Be brief');
  }
  expect(await hasRule(from.ada, from.bo)).toEqual([true, false]);
});

test("other people's better hits do not crowd out the own one", async () => {
  const { ada, bo } = newSpace();
  await ada.mcp('remember', { content: 'Among many other things, I like to read German', tags: ['personal'] });
  await Promise.all(Array.from({ length: 60 }, (_, at) => bo.client.remember(`German ${at}`, { tags: ['personal'] })));
  expect((await ada.mcp('recall', { query: 'German' })).memories).toHaveLength(1);
});
