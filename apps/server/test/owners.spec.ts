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

function person(space: string, key: string) {
  const env = { ENGRAM_KEY: key, CLAUDE_PROJECT_DIR: join(lab.home, 'shop') };
  const engram = (...argv: string[]) => lab.engram([...argv, '--space', space], { env });
  const http = (method: string, path: string, body?: object, headers = {}) =>
    ask(lab.server, key, method, `/api/v1${path}`, body, { 'x-memory-space': space, ...headers });
  return {
    key,
    engram,
    http,
    client: new EngramClient({ url: lab.url, key, space }),
    agent: () => lab.agent(space, 'shop', 'variable', false, key),
    async mcp(name: string, given: object) {
      const message = { jsonrpc: '2.0', id: 1, method: 'tools/call', params: { name, arguments: given } };
      const accept = 'application/json, text/event-stream';
      const { text } = await ask(lab.server, key, 'POST', `/mcp?space=${space}`, message, { accept });
      const { result } = JSON.parse(/^data: (.*)$/m.exec(text)?.[1] ?? text);
      return result.structuredContent ?? { error: result.content[0].text };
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

test("the hook for prompts adds only the owner's @slow", async () => {
  const { ada, bo } = newSpace();
  await ada.mcp('remember', { content: 'Invoices for Zanzibar need a stamp', tags: ['personal'] });
  const prompt = 'Write the invoices for Zanzibar';
  await expect.poll(() => ada.prompt(prompt), { timeout: 60_000 }).toContain('stamp');
  expect(await bo.prompt(prompt)).toBe('');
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
  expect((await bo.engram('forget', '--tag', 'personal', '--yes')).err).toContain('personal memory of another key');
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
