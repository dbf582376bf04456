import { httpNode, type HttpNode } from '@engram/api/test/http-node';
import { EngramClient } from '@engram/client';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { run, type FakeCliOptions, type Ran } from '../../../test/fake-cli.js';

let node: HttpNode;
let url: string;
let client: EngramClient;

beforeEach(async () => {
  node = await httpNode();
  url = await node.server.listen({ host: '127.0.0.1', port: 0 });
  client = new EngramClient({ url, space: 'users' });
  await client.rememberMany(
    Array.from({ length: 900 }, (_, at) => ({
      id: `m${at}`,
      content: `note ${at}`,
      tags: [at % 3 === 0 ? 'bob' : 'ada'],
      metadata: { written_by: at < 30 ? 'early' : 'late' },
    })),
  );
});
afterEach(() => node.close());

const engram = (line: string, options?: FakeCliOptions): Promise<Ran> =>
  run([...line.split(' '), '--url', url], options);
const left = async (): Promise<number | undefined> =>
  (await client.spaces()).spaces.find(({ space }) => space === 'users')?.memories;

function typing(answer: string): FakeCliOptions {
  const stdin = Object.assign(
    (async function* () {
      yield `${answer}\n`;
    })(),
    { isTTY: true },
  );
  return { isTTY: true, stdin };
}

test('a correction is erased with the tags and the metadata of the memory that it corrects', async () => {
  await client.remember('lives in Porto', { id: 'old', tags: ['cy'], metadata: { user: 'cy', floor: 3, source: 'a' } });
  await engram('store Lisbon -s users --id new --supersedes old --metadata {"floor":4}');
  const { tags, metadata } = (await client.get('new'))!;
  expect([tags, metadata]).toEqual([['cy'], { user: 'cy', floor: 4, 'engram.supersedes': 'old' }]);
  expect((await engram('forget -s users --where user=cy --yes')).out).toBe('forgot 2 memories of users\n');
});

test('a filter that is given twice, or in the query of a forget, is refused', async () => {
  for (const twice of ['--author early --author late', '--before 2020-01-01 --before 2099-01-01'])
    expect(await engram(`forget -s users ${twice} --yes`)).toMatchObject({ code: 2 });
  const payload = { tag: 'ada', confirm: true };
  const url = '/api/v1/spaces/users/forget?metadata=written_by=early';
  expect((await node.server.inject({ method: 'POST', url, payload })).json().error).toMatchObject({
    code: 'unknown_field',
    message: expect.stringContaining('metadata'),
  });
  expect(await left()).toBe(900);
});

test('forgetting by filter counts first, asks, and takes as many steps as it needs', async () => {
  expect(await engram('forget -s users --tag ada --dry-run')).toMatchObject({
    code: 0,
    out: 'would forget 600 memories of users\n',
  });
  expect(await engram('forget -s users --tag ada', { stdin: 'y\n' })).toMatchObject({
    code: 2,
    err: expect.stringContaining('--yes'),
  });
  expect(await engram('forget -s users --tag ada', typing(''))).toMatchObject({ code: 1 });
  expect(await left()).toBe(900);
  expect(await engram('forget -s users --tag bob --author early', typing('y'))).toMatchObject({
    out: 'forgot 10 memories of users\n',
  });
  expect(JSON.parse((await engram('forget -s users --tag ada --yes --json')).out)).toMatchObject({ forgotten: 600 });
  expect(await left()).toBe(290);
  await expect(client.remember('again', { id: 'm1' })).rejects.toMatchObject({ code: 'id_forgotten' });
});

test('a filter that is missing, empty or misspelled forgets nothing', async () => {
  for (const line of ['--yes', '--tag  --yes', '--tags ada --yes', '--where  --yes', 'm1 --key k', 'm1 --tag ada'])
    expect((await engram(`forget -s users ${line}`)).code, line).not.toBe(0);
  const filters = [
    {},
    { metadata: {} },
    { tags: ['ada'], afterMs: 0 },
    { tag: undefined, afterMs: 0 },
    { tag: 'ada', metadata: { written_by: undefined } },
  ];
  for (const filter of filters)
    await expect(client.forgetMatching(filter as never, { confirm: true })).rejects.toThrow();
  for (const payload of [
    {},
    { tags: ['ada'] },
    { after: '2000-01-01T00:00:00Z', metadata: { written_by: null } },
    { after: '2000-01-01T00:00:00Z', metadata: { a: {} } },
  ]) {
    const answer = await node.server.inject({
      method: 'POST',
      url: '/api/v1/spaces/users/forget',
      payload: { ...payload, confirm: true },
    });
    expect(answer.statusCode, JSON.stringify(payload)).toBe(400);
  }
  for (const request of [
    { url: '/api/v1/spaces/users?tag=ada' },
    { url: '/api/v1/spaces/users', payload: { dry_run: true } },
  ])
    expect((await node.server.inject({ method: 'DELETE', ...request })).statusCode).toBe(400);
  await expect(client.deleteSpace('users', { dryrun: true } as never)).rejects.toMatchObject({
    code: 'invalid_options',
  });
  await expect(client.forgetMatching({ tag: 'ada' }, { space: 'user' })).rejects.toMatchObject({
    code: 'space_not_found',
  });
  expect(await client.forgetMatching({ tag: 'ada' })).toEqual({ matched: 600, forgotten: 0, missingNodes: [] });
  expect(await left()).toBe(900);
});

test('a deleted space is gone, its ids can be used again, and a late repetition spares the new one', async () => {
  await client.forget('m0');
  expect(await engram('spaces delete users --dry-run')).toMatchObject({
    out: 'would delete space users with 899 memories\n',
  });
  expect((await engram('spaces delete users')).code).toBe(2);
  expect(await engram('spaces delete users --yes')).toMatchObject({
    code: 0,
    out: 'deleted space users with 899 memories\n',
  });
  expect(await left()).toBeUndefined();
  expect(await engram('spaces delete never --yes')).toMatchObject({
    code: 1,
    err: expect.stringContaining('no memory space'),
  });

  await client.remember('a new life', { id: 'm0' });
  expect(
    (await node.server.inject({ method: 'DELETE', url: '/api/v1/spaces/users?generation=0' })).json(),
  ).toMatchObject({ memories: 0 });
  expect((await client.recall('note life')).memories.map(({ memory }) => memory.content)).toEqual(['a new life']);
  expect(await client.deleteSpace('users')).toEqual({ memories: 1 });

  await client.remember('here', { space: 'default' });
  await client.deleteSpace('default');
  expect((await client.spaces()).spaces).toEqual([{ space: 'default', memories: 0, bytes: 0 }]);
});

test('a repeated idempotency key does not refill a deleted space', async () => {
  const store = (key: string): Promise<Ran> => engram(`store secret --space users --idempotency-key ${key}`);
  expect((await store('k1')).code).toBe(0);
  await client.deleteSpace('users');
  expect(await store('k1')).toMatchObject({ code: 1, err: expect.stringContaining('was deleted') });
  expect(await left()).toBeUndefined();
  expect((await store('k2')).code).toBe(0);
});

test('a client that repeats stores after lost responses does not refill a space that was deleted meanwhile', async () => {
  const losingOneResponse = (): EngramClient => {
    let isLost = false;
    return new EngramClient({
      url,
      space: 'users',
      async fetch(to, init) {
        const response = await fetch(to, init);
        if (isLost) return response;
        isLost = true;
        await response.text();
        await client.deleteSpace('users');
        throw new Error('the connection was reset');
      },
    });
  };
  const refused = { code: 'id_forgotten' };
  await expect(losingOneResponse().remember('secret')).rejects.toMatchObject(refused);
  const gathering = losingOneResponse();
  expect(await Promise.allSettled([gathering.remember('one'), gathering.remember('two')])).toMatchObject([
    { reason: refused },
    { reason: refused },
  ]);
  expect(await losingOneResponse().rememberMany([{ content: 'secret' }])).toMatchObject({
    refusals: [{ error: refused }],
  });
  expect(await left()).toBeUndefined();
  await client.remember('a new life');
  expect(await left()).toBe(1);
});
