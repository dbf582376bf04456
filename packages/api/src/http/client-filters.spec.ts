/** A filter of `@engram/client` selects what it says, or is refused. */
import { EngramClient } from '@engram/client';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { httpNode, type HttpNode } from '../../test/http-node.js';

let node: HttpNode;
let client: EngramClient;

beforeAll(async () => {
  node = await httpNode();
  client = new EngramClient(await node.server.listen({ host: '127.0.0.1', port: 0 }));
  for (const user of ['ada', 'bo']) await client.remember(`${user} likes tea`, { tags: ['tea'], metadata: { user } });
});
afterAll(() => node.close());

const refused = { code: expect.stringMatching(/^(invalid_argument|invalid_options|unknown_field)$/) };

test.each<object>([
  { metadata: { user: undefined } },
  { metadata: { user: null } },
  { metadata: { user: NaN } },
  { metadata: { user: [] } },
  { metadata: { user: () => 'ada' } },
  { metadata: null },
  { metadata: '' },
  { metadata: 0 },
  { metadata: [] },
  { metadata: new Map([['user', 'ada']]) },
  { metadata: Promise.resolve({ user: 'ada' }) },
  { metadata: Object.create({ user: 'ada' }) },
  { tag: null },
  { tag: [] },
  { tags: [undefined] },
  { tags: new Array(1) },
  { afterMs: null },
  { afterMs: false },
  { afterMs: NaN },
  { after: 4e12 },
  { before: '2001-01-01T00:00:00Z' },
  { user: undefined },
  { metdata: { user: 'ada' } },
])('every call refuses the filter %o', async (filter) => {
  await expect(client.recall({ text: 'tea', ...filter })).rejects.toMatchObject(refused);
  await expect(client.list(filter)).rejects.toMatchObject(refused);
  await expect(client.all(filter).next()).rejects.toMatchObject(refused);
  await expect(client.forgetMatching({ tag: 'tea', ...filter })).rejects.toMatchObject(refused);
});

test('a filter that is no plain object, and an empty list of spaces, are refused', async () => {
  for (const options of [new URLSearchParams('tag=coffee'), Promise.resolve({ tag: 'coffee' }), { space: [] }])
    await expect(client.all(options as never).next()).rejects.toMatchObject(refused);
  await expect(client.recall('tea', { space: [] })).rejects.toMatchObject(refused);
});

test('an id, a space or a filter that is undefined is refused', async () => {
  for (const call of ['forget', 'get', 'history', 'deleteSpace', 'forgetMatching'])
    await expect(client[call](undefined), call).rejects.toMatchObject(refused);
});

test('a field that is undefined sets no condition in a read, and an empty value is one', async () => {
  const absent: object = { afterMs: undefined, beforeMs: undefined, metadata: undefined };
  expect((await client.list({ ...absent, tag: undefined } as object)).memories).toHaveLength(2);
  expect((await client.recall({ text: 'tea', ...absent, tags: [] })).memories).toHaveLength(2);
  expect((await client.list({ metadata: { user: 'ada' } })).memories).toHaveLength(1);
  for (const filter of [{ metadata: { user: '' } }, { tag: '' }])
    expect((await client.list(filter)).memories).toEqual([]);
});
