import { AsyncLocalStorage } from 'node:async_hooks';
import { memoriesOf } from '@engram/agents/mcp/memories-of';
import { operationsAlone } from '@engram/engine/internal/node';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { httpNode, type HttpNode } from '../../../test/http-node.js';
import { callerOf } from '../caller.js';
import { Exchanges, respondAlone } from './exchanges.js';

let node: HttpNode;
beforeAll(async () => {
  node = await httpNode();
  for (const space of ['ada', 'bob'])
    await node.engine.store({ space, id: 'note', content: `The password of ${space} is hunter2`, tags: [] });
});
afterAll(() => node.close());

const exchanges = new Exchanges();
const accessTo = (space: string, more = {}) => ({
  memories: memoriesOf(
    operationsAlone(node.engine)(callerOf({ headers: {}, id: 'test', raw: {} })),
    (_, work) => work(),
    space,
  ),
  ...more,
});

const envelope = (more = {}) => ({
  _meta: {
    'io.modelcontextprotocol/protocolVersion': '2026-07-28',
    'io.modelcontextprotocol/clientCapabilities': {},
    ...more,
  },
});
const eras = {
  legacy: { headers: { 'mcp-protocol-version': '2025-06-18' }, params: {} },
  modern: { headers: { 'mcp-protocol-version': '2026-07-28', 'mcp-method': 'tools/call' }, params: envelope() },
};

function exchangeOf(era: string, { headers = {}, params = {}, message = {}, access = accessTo('ada') } = {}) {
  const call = { name: 'list_memories', arguments: { id: 'note' }, ...eras[era].params, ...params };
  const all = {
    accept: 'application/json, text/event-stream',
    'content-type': 'application/json',
    'mcp-name': call.name,
    ...eras[era].headers,
    ...headers,
  };
  const sent = JSON.parse(JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'tools/call', params: call, ...message }));
  return { url: '/mcp', headers: all, message: sent, access, signal: new AbortController().signal };
}

const resultOf = ({ body }) => JSON.parse(/^data: (.*)$/m.exec(body)?.[1] ?? body).result.structuredContent;

const variants = [
  {},
  ...['a', 0, 1.5, null, undefined].map((id) => ({ message: { id } })),
  ...[{ jsonrpc: '1.0' }, { params: undefined }, { more: 1 }, { result: {} }].map((message) => ({ message })),
  ...['unknown', 'constructor', 7, undefined].map((name) => ({ params: { name } })),
  ...[{ misspelt: 1 }, { space: 'Not A Space' }, 7, undefined].map((given) => ({ params: { arguments: given } })),
  ...[{ _meta: 7 }, { _meta: { progressToken: 1 } }, { task: {} }, { requestState: 7 }].map((params) => ({ params })),
  { params: { inputResponses: { roots: {} } } },
  { params: envelope() },
  { params: envelope({ 'io.modelcontextprotocol/clientInfo': 7 }) },
  { params: envelope({ 'io.modelcontextprotocol/logLevel': 'loud' }) },
  { params: envelope({ 'io.modelcontextprotocol/protocolVersion': '2099-01-01' }) },
  ...[undefined, '2024-11-05', '2026-07-28', '2099-01-01', 'x'].map((v) => ({
    headers: { 'mcp-protocol-version': v },
  })),
  ...[undefined, '*/*', 'application/json'].map((accept) => ({ headers: { accept } })),
  ...[undefined, 'ping'].flatMap((v) => [{ headers: { 'mcp-method': v } }, { headers: { 'mcp-name': v } }]),
  { headers: { 'content-type': 'text/plain' } },
];

test.each(Object.keys(eras))('in the %s era, a call gets the response of the SDK’s own handler', async (era) => {
  for (const variant of variants) {
    const exchange = exchangeOf(era, variant);
    expect([variant, await exchanges.respondTo(exchange)]).toEqual([variant, await respondAlone(exchange)]);
  }
});

test.each(Object.keys(eras))('in the %s era, calls with one id keep their own space and settings', async (era) => {
  const asked = [
    { access: accessTo('ada', { keepsSecrets: true }) },
    { access: accessTo('bob') },
    { access: accessTo('bob', { lockedSpace: 'bob' }), params: { arguments: { space: 'ada' } } },
    { access: accessTo('bob'), params: { arguments: { space: 'ada' } } },
  ];
  const responses = await Promise.all(asked.map((each) => exchanges.respondTo(exchangeOf(era, each))));
  expect(responses.map((response) => resultOf(response)?.memories[0].content)).toEqual([
    'The password of ada is hunter2',
    'The password of bob is [secret]',
    undefined,
    'The password of ada is [secret]',
  ]);
});

test('no call inherits the author of an earlier one', async () => {
  const named = envelope({ 'io.modelcontextprotocol/clientInfo': { name: 'editor', version: '1' } });
  const fresh = new Exchanges();
  const authors = [];
  for (const [at, [meta, author]] of [[named], [envelope()], [named, 'key'], [envelope()]].entries()) {
    const params = { name: 'remember', arguments: { content: `Note ${at}` }, ...meta };
    const { id } = resultOf(
      await fresh.respondTo(exchangeOf('modern', { params, access: accessTo('cyd', { author }) })),
    );
    authors.push((await node.engine.get('cyd', id)).metadata?.['written_by']);
  }
  expect(authors).toEqual(['editor', undefined, 'key', undefined]);
});

test('a call that its caller has left ends at once, and later ones are served', async () => {
  const left = new AbortController();
  const get = () => (left.abort(), new Promise(() => {}));
  const hanging = { ...exchangeOf('legacy', { access: { memories: { get } } }), signal: left.signal };
  expect(await exchanges.respondTo(hanging)).toMatchObject({ status: 499 });
  expect(resultOf(await exchanges.respondTo(exchangeOf('legacy'))).memories).toHaveLength(1);
});

test('calls that arrive together keep their own asynchronous context, which has their trace', async () => {
  const trace = new AsyncLocalStorage();
  const seen = [];
  const exchange = exchangeOf('legacy', {
    access: { memories: { get: async () => void seen.push(trace.getStore()) } },
  });
  for (const name of ['first', 'second']) {
    const together = [`${name} a`, `${name} b`];
    await Promise.all(together.map((each) => trace.run(each, () => exchanges.respondTo(exchange))));
  }
  expect(new Set(seen)).toEqual(new Set(['first a', 'first b', 'second a', 'second b']));
});
