/** `engram forget` by id and by key, and the dry runs of the route and the client. */
import { movedIdOf } from '@engram/agents/derived-memories';
import { quickFetch } from '@engram/api/test/quick-tier';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startNotesLab, type NotesLab } from './notes-lab.js';

let lab: NotesLab;
let spaces = 0;
beforeAll(async () => {
  lab = await startNotesLab();
});
afterAll(() => lab.close());

const content = 'Shipped by courier';

function newSpace() {
  const space = `forget-${spaces++}`;
  return {
    space,
    client: lab.client(space),
    forget: (...argv: string[]) => lab.engram(['forget', '--space', space, ...argv]),
    ids: async () => (await lab.list(space)).map(({ id }) => id),
  };
}

test('a memory with the same text stays, and the printed command forgets it once its id is filled in', async () => {
  const { client, forget, ids } = newSpace();
  for (const id of ['order-17', '-order-18']) await client.remember(content, { id });
  const { err } = await forget('order-17');
  expect(await ids()).toEqual(['-order-18']);
  await lab.engram(/engram (forget .+)/.exec(err)![1].replace(/ID$/, '-order-18').split(' '));
  expect(await ids()).toEqual([]);
});

test('a dry run by id lists the exchanges that would go too', async () => {
  const { client, forget, ids } = newSpace();
  await client.remember(content, { id: 'order-17' });
  await client.remember('User: Note it', { id: 'turn.1', metadata: { engram_stated: ['order-17'] } });
  const { out } = await forget('order-17', '--dry-run');
  expect(out).toBe('would forget order-17 and 1 exchange that stored it\n  order-17\n  turn.1\n');
  expect(await ids()).toEqual(['order-17', 'turn.1']);
});

const versionOf = (older: string | undefined, metadata = {}) => ({
  ...(older && { 'engram.supersedes': older }),
  ...metadata,
});

test('a forget takes the earlier versions, as its dry run shows, and no later one', async () => {
  const { client, forget, ids } = newSpace();
  for (const [id, older] of [['a'], ['b', 'a'], ['c', 'b'], ['d', 'c']])
    await client.remember(`The phone is ${id}`, { id, metadata: versionOf(older) });
  await client.remember('The phone is a', { id: 'bystander' });
  expect((await forget('c', '--dry-run')).out).toBe('would forget c and 2 other versions\n  a\n  b\n  c\n');
  expect(await ids()).toHaveLength(5);
  await forget('c');
  expect(await ids()).toEqual(['bystander', 'd']);
});

test.each([
  [{ engram_project: 'shop' }, { engram_project: 'clinic' }, ['old']],
  [{ engram_project: 'personal' }, { engram_project: 'clinic' }, ['old']],
  [{ engram_project: 'shop' }, { engram_project: 'personal' }, []],
  [{ engram_project: 'shop' }, {}, []],
  [{ engram_project: 'shop', engram_clone: 'one' }, { engram_project: 'moved', engram_clone: 'one' }, []],
])('of a version with %j, the forget of its correction with %j leaves %j', async (older, newer, left) => {
  const { client, forget, ids } = newSpace();
  await client.remember('The port is 1', { id: 'old', metadata: older });
  await client.remember('The port is 2', { id: 'new', metadata: versionOf('old', newer) });
  const { err } = await forget('new');
  expect(await ids()).toEqual(left);
  expect(err.includes('the earlier version old')).toBe(left.length > 0);
});

test('--key forgets the memory of that key alone, and its dry run nothing', async () => {
  const { client, forget, ids } = newSpace();
  const other = await client.put('bo/order', content);
  await client.put('ada/order', content);
  expect((await forget('--key', 'ada/order', '--dry-run')).out).toBe('would forget the key ada/order\n');
  expect(await ids()).toHaveLength(2);
  await forget('--key', 'ada/order');
  expect(await ids()).toEqual([other.id]);
});

test('the forget of a key can be repeated', async () => {
  const { client, forget } = newSpace();
  await client.put('ada/order', content);
  await forget('--key', 'ada/order');
  expect((await forget('--key', 'ada/order')).code).toBe(0);
});

test.each([['order-71'], ['order-71', '--dry-run'], ['--key', 'ada/odrer']])(
  '%s %s fails if it is unknown',
  async (...argv) => {
    const { client, forget } = newSpace();
    await client.remember(content);
    expect((await forget(...argv)).code).toBe(1);
  },
);

test('a fact is forgotten by the id that it had before a move', async () => {
  const { client, forget, ids } = newSpace();
  const { id } = await client.remember(content);
  await client.remember(content, { id: movedIdOf(id) });
  await client.forget(id);
  await forget(id);
  expect(await ids()).toEqual([]);
});

test('the dry run of a replaced version lists no exchange of its key', async () => {
  const { space, client } = newSpace();
  const { id } = await client.put('ada/order', content);
  await client.remember('User: Note it', { id: 'turn.1', metadata: { engram_stated: [id.slice(0, -41)] } });
  await client.put('ada/order', 'Delivered');
  const response = await quickFetch(`${lab.url}/api/v1/memory/${id}?space=${space}&dry_run=true`, { method: 'DELETE' });
  expect(await response.json()).toEqual({ would_forget: [] });
});

test('a dry run that is asked for in the body of a DELETE forgets nothing', async () => {
  const { space, client, ids } = newSpace();
  const { id } = await client.remember(content);
  const request = { method: 'DELETE', headers: { 'content-type': 'application/json' }, body: '{"dry_run":true}' };
  expect((await fetch(`${lab.url}/api/v1/memory/${id}?space=${space}`, request)).status).toBe(400);
  expect(await ids()).toEqual([id]);
});

test('the client forgets nothing with dryRun', async () => {
  const { client, ids } = newSpace();
  const { id } = await client.remember(content);
  expect(await client.forget(id, { dryRun: true })).toBe(true);
  expect(await ids()).toEqual([id]);
});
