import { EngramClient } from '@engram/client';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { httpNode, type HttpNode } from '../../test/http-node.js';

let node: HttpNode;
beforeAll(async () => {
  node = await httpNode();
});
afterAll(() => node.close());

const post = (path: string, payload: string, type = 'application/json') =>
  node.server.inject({ method: 'POST', url: `/api/v1/${path}`, payload, headers: { 'content-type': type } });

const id = '1290384756102938471';
const draft = (value: string, content = 'posted') => `{"content":"${content}","metadata":{"channel":${value}}}`;
const refused = {
  code: 'invalid_argument',
  message: expect.stringContaining(`metadata.channel is the integer ${id}`),
  hint: `Send it as a string: "${id}".`,
};

test('an integer that would be rounded is refused in a memory of any length, and in a cue', async () => {
  for (const content of ['short', 'long '.repeat(3_000)])
    expect((await post('memory', draft(id, content))).json()).toMatchObject({ error: refused });
  expect((await post('recall', `{"cue":{"metadata":{"channel":${id}}}}`)).json()).toMatchObject({ error: refused });
});

test('in a batch it costs only its item', async () => {
  const array = await post('memory/batch', `[${draft(id)},${draft('1')}]`);
  const lines = await post('memory/batch', `${draft(id)}\n${draft('1')}`, 'application/x-ndjson');
  for (const results of [
    array.json(),
    lines.body
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line)),
  ])
    expect(results).toMatchObject([{ error: refused }, { outcome: 'stored' }]);
});

test.each([`"${id}"`, '9007199254740992', '1e+21', '1290384756102938400'])('%s is kept, and found', async (value) => {
  await post('memory', draft(value));
  const query = { metadata: `channel=${value.replaceAll('"', '')}` };
  expect((await node.server.inject({ url: '/api/v1/memory', query })).body).toContain(`{"channel":${value}}`);
});

test('an embedding may have any digits', async () => {
  const body = `{"content":"x","memory_space":"vectors","embedding":[0.12345678901234567890123,${id}]}`;
  expect((await post('memory', body)).statusCode).toBe(201);
});

test('the client names a bigint, and sends nothing', async () => {
  const client = new EngramClient({ fetch: () => expect.unreachable() });
  await expect(client.remember('x', { metadata: { channel: BigInt(id) as never } })).rejects.toMatchObject({
    ...refused,
    message: expect.stringContaining('"channel"'),
  });
});
