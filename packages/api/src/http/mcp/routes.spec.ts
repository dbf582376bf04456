import { operationsAlone } from '@engram/engine/node';
import { parseSpaceId, type SpaceId } from '@engram/kernel';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { httpNode, type HttpNode } from '../../../test/http-node.js';
import { originKeys } from '../../origins.js';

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

test('forget takes the copies of a text, but not those with other tags or of another project', async () => {
  const [id] = [await store(), await store()];
  const kept = [await store({ tags: ['mill'] }), await store({ metadata: { [originKeys.project]: 'mill' } })];
  await call('forget', { id });
  expect(await ids()).toEqual(new Set(kept));
});

test('a known text is stored again if it is to last longer, or has a new tag', async () => {
  const stored = [await remember({ expires }), await remember(), await remember({ tags: ['pinned'] })];
  expect(new Set(stored).size).toBe(3);
  expect(stored).toContain(await remember());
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
    await call('remember', { content: 'The vault is gone', supersedes: id }),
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

test.each([
  ['mill', true],
  ['personal', false],
])('a personal rule outlasts the forgetting and the correction of a copy in %s: %s', async (project, stays) => {
  const copy = () => store({ metadata: { [originKeys.project]: project } });
  const rule = await store({ tags: ['pinned'] });
  await remember({ content: 'Use pnpm 10', supersedes: await copy() });
  const { memories } = await call('recall', { query: content });
  expect(memories).toMatchObject(stays ? [{ id: rule }] : []);
  expect(memories[0]?.corrected_by).toBeUndefined();

  const again = await store({ tags: ['pinned'] });
  await call('forget', { id: await copy() });
  expect((await ids()).has(again)).toBe(stays);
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
