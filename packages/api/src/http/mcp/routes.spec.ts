import { setTimeout as pause } from 'node:timers/promises';
import { operationsAlone } from '@engram/engine/internal/node';
import { parseSpaceId, type SpaceId } from '@engram/kernel';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { httpNode, type HttpNode } from '../../../test/http-node.js';
import { originKeys } from '@engram/agents/origins';

const [content, expires] = ['Deploys go through the blue pipeline', '2999-01-01T00:00:00Z'];
let node: HttpNode;
let space: SpaceId;
let spaces = 0;
/** Takes the place of the engine, if a test sets it. */
let operations: object | undefined;

beforeAll(async () => {
  node = await httpNode({}, {}, (engine) => ({
    operationsFor: (caller) => (operations as never) ?? operationsAlone(engine)(caller),
  }));
});
beforeEach(() => {
  space = parseSpaceId(`space-${spaces++}`);
  operations = undefined;
});
afterAll(() => node.close());

async function call(name: string, given: object, query = '') {
  const headers = { accept: 'application/json, text/event-stream' };
  const payload = { jsonrpc: '2.0', id: 1, method: 'tools/call', params: { name, arguments: given } };
  const { body } = await node.server.inject({ method: 'POST', url: `/mcp?space=${space}${query}`, headers, payload });
  const { result } = JSON.parse(/^data: (.*)$/m.exec(body)?.[1] ?? body);
  if (result === undefined) throw new Error(body);
  if (result.isError) throw new Error(result.content[0].text);
  return result.structuredContent;
}

const remember = async (more: object = {}) => (await call('remember', { content, ...more })).id;
const store = async (more: object = {}) => (await node.engine.store({ space, content, tags: [], ...more })).memory.id;
const ids = async () => new Set((await node.engine.list(space, { limit: 9 })).memories.map(({ id }) => id));

test('forget leaves a memory that differs only in its id, names it, and offers no call', async () => {
  await store({ id: 'order-17' });
  await store({ id: 'order-18' });
  const result = await call('forget', { id: 'order-17' });
  expect(await ids()).toEqual(new Set(['order-18']));
  expect(result).toMatchObject({ forgotten: true, same_text: [{ id: 'order-18' }] });
  expect(result.copies).toBeUndefined();
  expect(result.warning).not.toContain('call forget');
});

test('forget names a similar memory, and leaves it', async () => {
  const id = await store();
  const similar = await store({ content: `${content} on Fridays` });
  const warning = expect.not.stringContaining('call forget');
  expect(await call('forget', { id })).toMatchObject({ similar: [{ id: similar }], warning });
  expect(await ids()).toEqual(new Set([similar]));
});

test('forget counts the further ids that it is given', async () => {
  const [id, ...also] = [await store(), await store(), await store()];
  expect(await call('forget', { id, also: [...also, 'unknown'] })).toMatchObject({ forgotten: true, copies: 2 });
});

test.each([false, true])('forget names a further id that has no memory (dry run: %s)', async (dry_run) => {
  const { warning } = await call('forget', { id: await store(), also: ['mistyped'], dry_run });
  expect(warning).toBe('There is no memory mistyped.');
});

test.each(['id', 'also'])('a dry run of forget says that the key of its %s has a later value', async (argument) => {
  const metadata = { 'engram.key': 'city' };
  const replaced = await store({ content: 'Porto', metadata });
  const present = await store({ content: 'Lisbon', metadata });
  const given = argument === 'id' ? { id: replaced } : { id: await store(), also: [replaced] };
  const { warning } = await call('forget', { ...given, dry_run: true });
  expect(warning).toContain(`Its key has a later value, ${present}`);
});

test('forget also names the copies of its further ids', async () => {
  const id = await store({ content: 'Tea is at five' });
  const also = [await store()];
  const copy = await store();
  expect((await call('forget', { id, also })).same_text).toMatchObject([{ id: copy }]);
});

test.each([true, 'true'])('forget with dry_run %j deletes nothing', async (dry_run) => {
  const id = await store();
  await store({ id: 'turn.1', content: 'User: Note it', metadata: { [originKeys.facts]: [id] } });
  expect(await call('forget', { id, dry_run })).toEqual({ forgotten: false, would_forget: [id, 'turn.1'] });
  expect(await ids()).toEqual(new Set([id, 'turn.1']));
});

test.each(['plain', 'pin'])('forget of the version "%s" takes a memory together with its pin', async (id) => {
  await store({ id: 'plain', whenMs: 1_001 });
  await store({ id: 'pin', whenMs: 1_001, tags: ['pinned'], metadata: { 'engram.supersedes': 'plain' } });
  await store({ id: 'other', whenMs: 1_001, tags: ['pinned'] });
  expect(await call('forget', { id })).toMatchObject({ forgotten: true, copies: 1 });
  expect(await ids()).toEqual(new Set(['other']));
});

test.each(['plain', 'unpinned'])('forget of the version "%s" reaches across a pin that is gone', async (id) => {
  await store({ id: 'plain', whenMs: 1_001 });
  const chain = { 'engram.supersedes': 'pin', engram_earlier_versions: ['plain'], engram_first_version: 'plain' };
  await store({ id: 'unpinned', whenMs: 1_001, metadata: chain });
  await call('forget', { id });
  expect(await ids()).toEqual(new Set());
});

test('forget leaves a correction that only repeats the text', async () => {
  const id = await store({ whenMs: 1_001 });
  const correction = await remember({ tags: ['pinned'], supersedes: id });
  await call('forget', { id });
  expect(await ids()).toEqual(new Set([correction]));
});

test('a correction leaves a memory that differs only in its id, and names it', async () => {
  await store({ id: 'room-1' });
  await store({ id: 'room-2' });
  const result = await call('remember', { content: 'Room 1 is closed', supersedes: 'room-1' });
  expect(result.same_text).toMatchObject([{ id: 'room-2' }]);
  expect(result.warning).not.toContain('call forget');
  expect((await call('recall', { query: 'pipeline' })).memories).toMatchObject([{ id: 'room-2' }]);
  expect((await call('list_memories', { id: 'room-2' })).memories[0].superseded).toBeUndefined();
});

test('recall shows each memory of a text whose id its writer has chosen', async () => {
  await store({ id: 'order-17' });
  await store({ id: 'order-18' });
  const { memories } = await call('recall', { query: 'pipeline' });
  expect(memories.map(({ id }) => id).sort()).toEqual(['order-17', 'order-18']);
});

test('recall names the copies for which it has no room', async () => {
  const stored = [await store(), await store()];
  const [hit] = (await call('recall', { query: 'pipeline', limit: 1 })).memories;
  expect([hit.id, ...hit.same_text].sort()).toEqual(stored);
});

test('the tools show the metadata that tells two records apart', async () => {
  await store({ metadata: { customer: 'ada', [originKeys.position]: 3 } });
  await store({ metadata: { customer: 'bo', plan: { seats: 2 } } });
  const { memories } = await call('recall', { query: 'pipeline' });
  expect(new Set(memories.map(({ metadata }) => metadata))).toEqual(
    new Set([{ customer: 'ada' }, { customer: 'bo', plan: { seats: 2 } }]),
  );
});

test('a call of remember that is repeated at once stores one memory', async () => {
  const id = await remember();
  expect(await call('remember', { content })).toMatchObject({ id, known: true });
});

test('a list says which of its arguments have no effect', async () => {
  const metadata = { source: 'notes.md', [originKeys.position]: 1 };
  const id = await store({ id: 'note.01234567.0123456789abcdef.0', metadata });
  expect((await call('list_memories', { id, cursor: id })).warning).toContain('cursor have no effect');
  expect((await call('list_memories', { around: id, order: 'newest' })).warning).toContain('order has no effect');
  expect((await call('list_memories', { id, cursor: 'null' })).warning).toBeUndefined();
});

test('a value that returns is the present one', async () => {
  const stored = [];
  for (const years of [5, 6, 5]) {
    stored.push(await remember({ content: `I have run the bakery for ${years} years` }));
    // Times have milliseconds.
    await pause(2);
  }
  expect((await call('recall', { query: 'how long have I run the bakery' })).memories[0].id).toBe(stored[2]);
});

test('a known text is stored again if it is to last longer, or has a new tag', async () => {
  const stored = [await remember({ expires }), await remember(), await remember({ tags: ['pinned'] })];
  expect(new Set(stored).size).toBe(3);
});

test.each([
  ['{"jsonrpc": "2.0",', -32_700],
  ['[]', -32_600],
])('the body %s gets the error %i of JSON-RPC', async (payload, code) => {
  const headers = { 'content-type': 'application/json', accept: 'application/json, text/event-stream' };
  const response = await node.server.inject({ method: 'POST', url: '/mcp', headers, payload });
  expect(response.statusCode).toBe(400);
  expect(response.json()).toMatchObject({ jsonrpc: '2.0', error: { code } });
});

test('a corrected text can be remembered anew, and outlives its old version', async () => {
  const id = await remember();
  const correction = await remember({ content: 'Deploys are made by hand', supersedes: id });
  const again = await remember();
  await call('forget', { id });
  expect(await ids()).toEqual(new Set([correction, again]));
});

test('a correction does not expire with the memory that it corrects', async () => {
  const id = await remember({ content: 'Deploys are made by hand', supersedes: await remember({ expires }) });
  expect((await node.engine.get(space, id)).metadata).not.toHaveProperty(['engram.expires_at']);
});

test('a memory that would expire at once is refused', async () => {
  await expect(remember({ expires: '2001-01-01' })).rejects.toThrow('has passed');
});

test('an agent is told that a recall or a list may lack memories', async () => {
  operations = {
    staleReason: 'behind',
    recall: () => ({ memories: [], partial: true, missing: [{ reason: 'a node is down' }] }),
    list: () => ({ memories: [] }),
  };
  expect((await call('recall', { query: 'deploys' })).missing).toBe('a node is down');
  expect((await call('list_memories', {})).missing).toContain('latest writes');
});

test('remember masks and counts credentials, unless the connection keeps them', async () => {
  const given = { content: 'The password is hunter2', source: 'https://ada:hunter3@wiki.example/vpn' };
  const { id, masked, warning } = await call('remember', given);
  expect([masked, warning]).toEqual([2, expect.stringContaining('2 credentials')]);
  expect(JSON.stringify(await node.engine.get(space, id))).not.toContain('hunter');
  const kept = await call('remember', given, '&keep_secrets=true');
  expect((await node.engine.get(space, kept.id)).content).toBe(given.content);
});

test('no tool shows a stored secret, not even a part of one where it cuts the text', async () => {
  const id = await store({ content: `${'a '.repeat(986)}The vault password is hunter2hunter2` });
  const correction = await store({ content: 'The vault password is hunter3', metadata: { 'engram.supersedes': id } });
  const results = [
    await call('recall', { query: 'vault' }),
    await call('list_memories', {}),
    await call('list_memories', { id }),
    await call('memory_history', { id }),
    await call('remember', { content: 'The vault password is in the safe' }),
    await call('remember', { content: 'The vault is gone', supersedes: id }).catch(String),
  ];
  for (const result of results) expect(JSON.stringify(result)).toMatch(/^(?!.*hunt).*is \[secret\]/);
  const { memories } = await call('list_memories', { id: correction }, '&keep_secrets=true');
  expect(memories[0].content).toContain('hunter3');
});

test('a connection that is locked to a space reaches no other one', async () => {
  const [id, other] = [await store(), space];
  space = parseSpaceId('locked');
  const calls = {
    remember: { content },
    recall: { query: content },
    forget: { id },
    list_memories: {},
    memory_history: { id },
  };
  for (const [tool, given] of Object.entries(calls)) {
    for (const named of [other, [other], `["${other}"]`])
      await expect(call(tool, { ...given, space: named }, '&lock_space=true')).rejects.toThrow('forbidden');
    for (const named of [undefined, 'null', 'locked'])
      expect(JSON.stringify(await call(tool, { ...given, space: named }, '&lock_space=true'))).not.toContain(id);
  }
  expect((await node.engine.list(other, { limit: 9 })).memories).toHaveLength(1);
});

test('a lock is refused without a space, and with two', async () => {
  for (const [query, headers] of [
    ['', {}],
    ['&space=one', { 'x-memory-space': 'two' }],
  ] as const) {
    const { body } = await node.server.inject({
      method: 'POST',
      url: `/mcp?lock_space=true${query}`,
      headers,
      payload: {},
    });
    expect(body).toContain('exactly one space');
  }
});

test('a correction with other tags stays pinned, unless it keeps the text or expires', async () => {
  const correct = async (supersedes: string, more: object = {}) => {
    const { id, warning } = await call('remember', { content: 'Use pnpm 10', tags: ['tooling'], supersedes, ...more });
    return { id, warning, tags: (await node.engine.get(space, id)).tags };
  };
  const first = await remember({ tags: ['pinned'] });
  const second = await correct(first);
  expect(second).toMatchObject({ tags: ['tooling', 'pinned'], warning: expect.stringContaining('To unpin') });
  expect(await correct(first)).toEqual(second);
  const unpinned = { tags: ['tooling'], warning: expect.stringContaining('no longer pinned') };
  expect(await correct(second.id)).toMatchObject(unpinned);
  expect(await correct(await remember({ tags: ['pinned'] }), { expires })).toMatchObject(unpinned);
});

test('every tool refuses an argument that it does not know, and names it', async () => {
  const headers = { accept: 'application/json, text/event-stream' };
  const payload = { jsonrpc: '2.0', id: 1, method: 'tools/list' };
  const { body } = await node.server.inject({ method: 'POST', url: '/mcp', headers, payload });
  const { tools } = JSON.parse(/^data: (.*)$/m.exec(body)?.[1] ?? body).result;
  expect(tools.length).toBeGreaterThan(0);
  for (const { name, inputSchema } of tools) {
    const required = Object.fromEntries((inputSchema.required ?? []).map((argument) => [argument, 'tea']));
    await expect(call(name, { ...required, colour: 'red' })).rejects.toThrow('there is no argument "colour"');
  }
});
