/** Tool calls as models and their clients send them, written as JSON text where the SDK would not send them. */
import { isWellFormed } from '@engram/kernel/internal/core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { httpNode, type HttpNode } from '../../../test/http-node.js';

let node: HttpNode;
beforeAll(async () => {
  node = await httpNode();
});
afterAll(() => node.close());

const headers = { 'content-type': 'application/json', accept: 'application/json, text/event-stream' };

async function ask(method: string, params: string, space = 'default') {
  const payload = `{"jsonrpc":"2.0","id":1,"method":"${method}","params":${params}}`;
  const { body } = await node.server.inject({ method: 'POST', url: `/mcp?space=${space}`, headers, payload });
  return JSON.parse(/^data: (.*)$/m.exec(body)?.[1] ?? body, (_key, value) => {
    if (typeof value === 'string') expect(isWellFormed(value)).toBe(true);
    return value;
  }).result;
}

/** Calls tools in a space of its own. Returns the result, or the text of the error. */
const agentIn = (space: string) => async (name: string, given: object | string) => {
  const json = typeof given === 'string' ? given : JSON.stringify(given);
  const result = await ask('tools/call', `{"name":"${name}"${json && `,"arguments":${json}`}}`, space);
  return result.structuredContent ?? result.content[0].text;
};

test.each([[''], [' \n'], [null], [[]], [['']], ['[]'], ['null'], ['None'], ['undefined']])(
  '%j is absent in every optional argument',
  async (empty) => {
    const call = agentIn(`empty-${Buffer.from(JSON.stringify(empty)).toString('hex')}`);
    const { tools } = await ask('tools/list', '{}');
    const filled = (name: string, given: object) => {
      const { properties } = tools.find((tool: { name: string }) => tool.name === name).inputSchema;
      return call(name, { ...Object.fromEntries(Object.keys(properties).map((key) => [key, empty])), ...given });
    };
    const { id: older } = await filled('remember', { content: 'The ferry leaves at nine', tags: ['trip'] });
    const { id } = await filled('remember', { content: 'The ferry leaves at ten', supersedes: older });
    expect(await filled('recall', { query: 'ferry' })).toMatchObject({ memories: [{ id, tags: ['trip'] }] });
    expect(await filled('list_memories', {})).toMatchObject({ memories: [{ id: older }, { id }] });
    expect(await filled('memory_history', { id })).toMatchObject({ memories: [{ id: older }, { id }] });
    expect(await filled('forget', { id })).toEqual({
      forgotten: true,
      copies: 1,
    });
  },
);

test.each([
  ['"travel"', ['travel']],
  ['"[WIP]"', ['[WIP]']],
  ['"[\\"a, b\\", 1290384756102938471]"', ['a, b', '1290384756102938471']],
  ['[2026, true, null, "", 1290384756102938471]', ['2026', 'true', '1290384756102938471']],
  ['"3.10"', ['3.10']],
])('the tags %s are %j', async (tags, expected) => {
  const call = agentIn('tags');
  const { id } = await call('remember', `{"content":"tagged","tags":${tags}}`);
  const { memories } = await call('recall', `{"query":"tagged","tags":${tags},"limit":"1"}`);
  expect(memories).toMatchObject([{ id }]);
  expect(memories[0].tags.toSorted()).toEqual(expected.toSorted());
});

test('"null" is a name where a memory has it, and a required text stays a text', async () => {
  const call = agentIn('named');
  const { id: plain } = await call('remember', { content: 'null', space: 'undefined' });
  expect(await call('recall', { query: 'null', tags: ['None'] })).toMatchObject({ memories: [{ id: plain }] });
  const { id } = await call('remember', { content: 'null', tags: ['None', '["a"]'] });
  expect(await call('recall', { query: 'null', tags: ['None'] })).toMatchObject({ memories: [{ id }] });
  for (const tag of ['None', '["a"]', '["None"]'])
    expect(await call('list_memories', { tag })).toMatchObject({ memories: [{ id }] });
  expect(await call('list_memories', { tag: '["a", "b"]' })).toContain('takes one value');

  const { id: first } = await agentIn('null')('remember', { content: 'in a space of that name' });
  const { id: second } = await call('remember', { content: 'there too', space: 'null' });
  expect(await call('list_memories', { space: 'null' })).toMatchObject({ memories: [{ id: first }, { id: second }] });
  for (const id of [first, second]) expect(await call('forget', { id, space: 'null' })).toEqual({ forgotten: true });
});

test('arguments may be missing, empty, or JSON in a string', async () => {
  const call = agentIn('whole');
  const { id } = await call('remember', JSON.stringify('{"content":1290384756102938471,"tags":["a"]}'));
  for (const given of ['', 'null', '""', '[]', '"{}"', '{"tag":["a"]}', '{"unknown":null}'])
    expect(await call('list_memories', given)).toMatchObject({ memories: [{ id, content: '1290384756102938471' }] });
});

test('tags are compared exactly', async () => {
  const call = agentIn('exact');
  await call('remember', { content: 'x', tags: ['Café'] });
  for (const [tag, found] of [
    ['Café', 1],
    ['café', 0],
    ['Cafe\u0301', 0],
  ])
    expect((await call('list_memories', { tag })).memories).toHaveLength(found as number);
});

test.each([
  ['remember', { content: null }, 'content: '],
  ['remember', { content: 'half \ud83d' }, 'content contains half'],
  ['remember', { content: 'x', supersedes: 'no id' }, 'supersedes is "no id"'],
  ['remember', { content: 'x', tags: 'a, b' }, 'tags: "a, b" may be one item or several'],
  ['remember', { content: 'x', tags: "['a']" }, 'tags: '],
  ['remember', { content: 'x', tags: [3.1] }, 'tags.0: '],
  ['remember', { content: 'x', tag: 'a' }, 'did you mean tags?'],
  ['remember', { content: 'x', '\ud83d': 1 }, 'no argument "\\u{d83d}"'],
  ['recall', { query: '' }, 'query: '],
  ['recall', { query: ' ' }, 'query is blank'],
  ['recall', { query: 'x', limit: 'five' }, 'limit: '],
  ['recall', { query: 'x', limit: '1.5' }, 'limit: '],
  ['recall', { query: 'x', after: 'yesterday' }, 'after '],
  ['list_memories', { cursor: 'no id' }, 'cursor is "no id"'],
  ['forget', { id: '' }, 'id is ""'],
  ['memory_history', {}, 'id: '],
])('%s with %j names the argument', async (tool, given, message) => {
  expect(await agentIn('errors')(tool, given)).toContain(message);
});

test('a long text is cut in front of an emoji, and a lone surrogate is not echoed', async () => {
  const call = agentIn('cut');
  const start = 'kiwi '.repeat(400).slice(0, 1_997);
  await call('remember', { content: `${start}👩‍👩‍👧 and more` });
  expect((await call('recall', { query: 'kiwi \ud83d' })).memories[0].content).toBe(`${start}…`);
  await ask('tools/call', '{"name":"\\ud83d"}');
});

test('the published schemas have plain types, and the list of tools never changes', async () => {
  const { tools } = await ask('tools/list', '{}');
  const required = tools.map(({ inputSchema }: never) => (inputSchema as { required?: string[] }).required);
  expect(required).toEqual([['content'], ['query'], ['id'], undefined, ['id']]);
  expect(tools[0].inputSchema.properties.content.description).toContain('"Matters for: a, b, c"');
  for (const { inputSchema } of tools) {
    expect(JSON.stringify(inputSchema)).not.toMatch(/anyOf|oneOf|allOf|\$ref/);
    for (const { type } of Object.values<{ type: string }>(inputSchema.properties))
      expect(['string', 'integer', 'boolean', 'array']).toContain(type);
  }
  const hello = '{"protocolVersion":"2025-06-18","capabilities":{},"clientInfo":{"name":"a","version":"1"}}';
  expect((await ask('initialize', hello)).capabilities).toEqual({ tools: { listChanged: false } });
});

test.each([
  ['POST', '/mcp', {}],
  ['POST', '/%6dcp?space=other', { 'sec-fetch-site': 'cross-site' }],
  ['GET', '/mcp', {}],
] as const)('%s %s from a foreign origin is forbidden', async (method, url, more) => {
  const origin = 'https://elsewhere.example';
  expect((await node.server.inject({ method, url, headers: { ...headers, ...more, origin } })).statusCode).toBe(403);
});
