/** What agents get from a space with copies, corrections and conversations. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { httpNode, type HttpNode } from '../../../test/http-node.js';

let node: HttpNode;
beforeAll(async () => {
  node = await httpNode();
});
afterAll(() => node.close());

const headers = { 'content-type': 'application/json', accept: 'application/json, text/event-stream' };
let spaces = 0;

/** A space of its own. `store` writes as an import does, without the tools. */
function newSpace() {
  const space = `repeats-${spaces++}`;
  const call = async (name: string, given: object) => {
    const payload = { jsonrpc: '2.0', id: 1, method: 'tools/call', params: { name, arguments: given } };
    const { body } = await node.server.inject({ method: 'POST', url: `/mcp?space=${space}`, headers, payload });
    const { result } = JSON.parse(/^data: (.*)$/m.exec(body)?.[1] ?? body);
    if (result.isError) throw new Error(result.content[0].text);
    return result.structuredContent;
  };
  const store = async (content: string, more: object = {}): Promise<string> => {
    const payload = { content, memory_space: space, ...more };
    const response = await node.server.inject({ method: 'POST', url: '/api/v1/memory', payload });
    expect(response.statusCode).toBe(201);
    return response.json().id;
  };
  const recall = async (query: string, more: object = {}) => (await call('recall', { query, ...more })).memories;
  return {
    space,
    call,
    store,
    recall,
    remember: (content: string, more: object = {}) => call('remember', { content, ...more }),
    texts: async (query: string, more: object = {}): Promise<string[]> =>
      (await recall(query, more)).map(({ content }: { content: string }) => content),
    copies: (count: number, content: string) => Promise.all(Array.from({ length: count }, () => store(content))),
    count: async () => (await call('list_memories', { limit: 100 })).memories.length,
  };
}

const blue = 'Deploys go through the blue pipeline';
const green = 'Deploys go through the green pipeline';
const noor = 'Deploys need approval from Noor on weekends, and from nobody else';

test('a text that is remembered again is known, and only a repeated call stores nothing', async () => {
  const { remember, count } = newSpace();
  const first = await remember(blue, { tags: ['mill'] });
  expect(first.known).toBeUndefined();
  expect(await remember(blue, { tags: ['mill'] })).toEqual({ ...first, known: true });
  expect(await count()).toBe(1);
  expect(await remember(` ${blue.toLowerCase()}.`, { tags: ['mill'] })).toEqual({ ...first, known: true });
  expect(await count()).toBe(1);
  expect((await newSpace().remember(blue)).known).toBeUndefined();
});

test('a correction keeps the metadata of the application, and not that of the earlier version', async () => {
  const { remember, store } = newSpace();
  const own = { user: 'u1', plan: { seats: 3 } };
  const metadata = { ...own, written_by: 'app', source: 'chat', 'engram.expires_at': '2099-01-01T00:00:00Z' };
  const supersedes = await store(blue, { metadata });
  const { id } = await remember(green, { supersedes });
  expect(await remember(green, { supersedes })).toMatchObject({ id, known: true });

  const space = `repeats-${spaces - 1}`;
  const correction = await node.server.inject(`/api/v1/memory/${id}?space=${space}`);
  expect(correction.json().metadata).toEqual({ ...own, 'engram.supersedes': supersedes });
  const payload = { metadata: { user: 'u1' }, confirm: true };
  const erased = await node.server.inject({ method: 'POST', url: `/api/v1/spaces/${space}/forget`, payload });
  expect(erased.json().forgotten).toBe(2);
});

test('the filters of a list also apply to a memory that is named by its id', async () => {
  const { call, store } = newSpace();
  const id = await store(blue, { tags: ['mill'], when: '2020-03-01T00:00:00Z', metadata: { written_by: 'ada' } });
  const found = async (filter: object) => (await call('list_memories', { id, ...filter })).memories.length;
  expect(await found({ tag: 'mill', written_by: 'ada', after: '2020-03-01', before: '2020-03-02' })).toBe(1);
  for (const filter of [{ tag: 'ci' }, { written_by: 'bo' }, { after: '2020-03-02' }, { before: '2020-03-01' }])
    expect(await found(filter)).toBe(0);
});

test('a repeat that says more is stored, and crowds out no other text', async () => {
  const { remember, store, recall } = newSpace();
  const ids = [await store(blue, { when: '2020-03-01T09:15:11.123Z' })];
  for (const more of [{}, { tags: ['mill'] }, { tags: ['ci'] }, { source: 'deploy.md' }, { expires: '2099-01-01' }]) {
    const { id, known, warning } = await remember(blue, more);
    // Where no project is recorded, other tags make another memory.
    expect([more, known, ids.includes(id)]).toEqual([more, 'source' in more || 'expires' in more || undefined, false]);
    expect(warning).toEqual('expires' in more ? expect.stringContaining('outlasts') : undefined);
    ids.push(id);
  }
  await remember('The pipeline of the bakery is green');
  expect(await recall('pipeline', { limit: 2 })).toContainEqual(expect.objectContaining({ content: blue, copies: 4 }));
  expect(await recall('pipeline', { limit: 2 })).toContainEqual(expect.not.objectContaining({ content: blue }));
  expect(await recall('pipeline', { tags: ['mill'] })).toMatchObject([{ id: ids[2] }]);
});

test('a repeat without an expiry outlasts the copy that has one', async () => {
  const { remember } = newSpace();
  const { id } = await remember(blue, { expires: '2099-01-01' });
  expect((await remember(blue)).id).not.toBe(id);
});

test('events with the same words on different days are distinct, and leave room for other texts', async () => {
  const { remember, call, texts, count } = newSpace();
  const failed = 'Deploys failed';
  const ids = [];
  for (const day of [1, 2, 3]) ids.push((await remember(failed, { when: `2026-05-0${day}` })).id);
  expect(await remember(failed, { when: '2026-05-02' })).toMatchObject({ id: ids[1], known: true });
  await remember(noor);
  expect(await texts('deploys')).toEqual([failed, failed, failed, noor]);
  expect(await texts('deploys', { limit: 2 })).toEqual([failed, noor]);
  expect(await call('forget', { id: ids[0] })).toMatchObject({ forgotten: true });
  expect(await count()).toBe(3);
});

test.each([2, 6, 210])('%i copies take one place, and forget names those that stay', async (many) => {
  const { copies, remember, call, recall, count } = newSpace();
  await copies(many, blue);
  await remember(noor);
  const hits = await recall('deploys');
  expect(hits).toMatchObject([{ content: blue, copies: many }, { content: noor }]);

  const { same_text, warning } = await call('forget', { id: hits[0].id });
  expect(same_text).toHaveLength(Math.min(many - 1, 10));
  expect(warning).toMatch(new RegExp(`^${many - 1} memor`));
  expect(await count()).toBe(Math.min(many, 100));
});

test('a corrected text counts again when it is remembered again', async () => {
  const { remember, recall } = newSpace();
  const old = await remember(blue);
  await remember(green, { supersedes: old.id });
  const again = await remember(blue);
  expect(again.known).toBeUndefined();
  expect(await recall('blue')).toMatchObject([{ id: again.id }]);
});

test('a list marks only the memory that a correction names', async () => {
  const { store, remember, call } = newSpace();
  const old = await store(blue);
  await store(blue);
  await remember(green, { supersedes: old });
  const { memories } = await call('list_memories', {});
  expect(memories.filter(({ superseded }: { superseded?: true }) => superseded)).toMatchObject([{ id: old }]);
  expect(await call('list_memories', { id: old })).toMatchObject({ memories: [{ superseded: true }] });
});

test('a correction may change only the case or the tags', async () => {
  const { store, remember, recall } = newSpace();
  const { id } = await remember('Ask Noor', { supersedes: await store('ask noor'), tags: ['mill'] });
  expect(await recall('noor')).toMatchObject([{ id, content: 'Ask Noor' }]);
});

test('among unrelated notes, a word finds only the note that has it', async () => {
  const { store, texts } = newSpace();
  const notes = ['Ash is a cat', 'Why is the ferry late?', 'Rent is due Friday', blue, 'Tea at five', 'Buy stamps'];
  for (const [at, note] of notes.entries())
    await store(note, { when: `2026-05-01T09:0${at}:00Z`, metadata: { written_by: 'agent' } });
  expect(await texts('pipeline')).toEqual([blue]);
  expect(await texts('ferry')).toEqual([notes[1]]);
});

test('the reply to a matching question comes with it, marked as context', async () => {
  const { store, recall } = newSpace();
  const turns = [
    'Hi! How have you been?',
    'Good, thanks! I moved last week. And you?',
    'Oh nice. What did you name your puppy?',
    'Biscuit, my sister chose it.',
    'I love that! Are you coming on Sunday?',
    'Yes, I will see you there.',
  ];
  for (const [at, turn] of turns.entries()) await store(turn, { when: `2026-05-01T09:00:${at}0Z` });
  const hits = await recall('puppy name');
  expect(hits).toMatchObject([{ content: turns[2] }, { content: turns[3], context: true }]);
  expect(hits[0].context).toBeUndefined();
});

test.each([
  ['Because the lockfile is stale', '00:01', {}, true],
  ['Because the lockfile is stale', '02:00', {}, true],
  ['The lockfile is stale', '00:03', { tags: ['mill'] }, true],
  ['Rent is due Friday', '02:00', {}, false],
  ['No dogs in the office', '02:00', {}, false],
  ['Rent is due Friday', '00:01', { tags: ['home'] }, false],
  ['Who has the keys?', '00:01', {}, false],
])('%j, %s after a question of the same writer, with %j, is its reply: %s', async (next, after, more, isReply) => {
  const { store, texts } = newSpace();
  const [asked, metadata] = ['Why does the build fail on CI?', { written_by: 'agent' }];
  await store(asked, { when: '2026-05-01T09:00:00Z', tags: ['mill'], metadata });
  await store(next, { when: `2026-05-01T09:${after}Z`, metadata, ...more });
  expect(await texts('build fail')).toEqual(isReply ? [asked, next] : [asked]);
});

test('texts that differ in the case of a word are both stored and recalled', async () => {
  const { remember, texts } = newSpace();
  const both = ['Set DEBUG to true', 'Set debug to true'];
  for (const text of both) expect((await remember(text)).known).toBeUndefined();
  expect((await texts('debug')).sort()).toEqual(both);
});

test('a long text is shown around its match, as an excerpt', async () => {
  const { remember, recall } = newSpace();
  const filler = 'Filler text about nothing much. '.repeat(300);
  const long = `${filler}The okapi token is 77 in Kinshasa. ${filler}`;
  await remember(long);
  await remember(blue);
  for (const query of ['okapi', 'filler text okapi', 'kinshsa']) {
    const [hit] = await recall(query);
    expect(hit).toMatchObject({ excerpt: true, characters: long.length });
    expect(hit.content).toMatch(/^….{1,1500}The okapi token is 77.{1,2000}…$/);
  }
  expect((await recall('filler'))[0].content).toMatch(/^Filler/);
  expect((await recall('pipeline'))[0].excerpt).toBeUndefined();
});

test('a pasted trace finds its note, also if it is longer than a cue may be', async () => {
  const { remember, call } = newSpace();
  const { id } = await remember('ECONNRESET in flushLedger means that the proxy closed the socket');
  await remember(noor);
  const frames = (count: number) => Array.from({ length: count }, (_, at) => `  at step (lib/run.js:${at % 9}:7)`);
  for (const count of [20, 4_000]) {
    const query = ['Error: read ECONNRESET', '  at flushLedger (ledger.ts:8:1)', ...frames(count)].join('\n');
    const { memories, missing } = await call('recall', { query });
    expect(memories).toMatchObject([{ id }]);
    expect(memories[0].confidence).toBeGreaterThan(0);
    expect(missing).toEqual(count === 20 ? undefined : expect.stringContaining('the query after its first'));
  }
});

test('recall shows the end of a long text if that is what matches', async () => {
  const { space, remember, recall } = newSpace();
  await remember(`${Array.from({ length: 60_000 }, (_, at) => `word${at}`).join(' ')} and then a zeppelin landed`);
  // A forwarded write may return before its text is indexed. One without a deadline waits for the index, however busy the machine is.
  await node.engine.store({ space, content: 'A later note', tags: [] });
  expect(JSON.stringify(await recall('zeppelin'))).toContain('a zeppelin landed');
});

test('remember names the current memories that say nearly the same', async () => {
  const { remember } = newSpace();
  const first = await remember('The request timeout is 10 seconds');
  const second = await remember('The request timeout is 30 seconds', { supersedes: first.id });
  await remember('A request for leave goes to Noor');
  expect(second.similar).toBeUndefined();
  const text = 'The request timeout is now 90 seconds for all routes';
  expect((await remember(text)).similar).toMatchObject([{ id: second.id }]);
  expect((await remember(text, { supersedes: second.id })).similar).toBeUndefined();
});

test('the words that facts name for their tasks do not decide whether they are similar', async () => {
  const { remember } = newSpace();
  const words = '\nMatters for: slow upload, gateway, hanging call, deadline, proxy';
  const { id } = await remember(`The request timeout is 10 seconds${words}`);
  expect((await remember(`Retries use jitter${words}`)).similar).toBeUndefined();
  const later = await remember('The request timeout is 30 seconds\nMatters for: latency, abort, long export, cancel');
  expect(later.similar).toMatchObject([{ id }]);
});

test('of two close texts the later comes first, unless the query asks for the earlier', async () => {
  const { remember, texts } = newSpace();
  const [old, today] = ['The staging timeout is 30 seconds', 'The staging timeout is now 90 seconds for all routes'];
  await remember(old, { when: '2020-01-10' });
  await remember(today, { when: '2020-12-10' });
  await remember('The production timeout is 5 seconds');
  expect((await texts('what is the staging timeout')).slice(0, 2)).toEqual([today, old]);
  expect((await texts('staging timeout of 30 seconds'))[0]).toBe(old);
});

test.each([[[1]], [[2]], [[1, 2]], [[2, 0]]])('a chain holds without its versions %j', async (lost) => {
  const { space, remember, call, texts } = newSpace();
  const ids: string[] = [];
  for (const version of [16, 18, 20, 22])
    ids.push((await remember(`The runtime is Node ${version}`, { supersedes: ids.at(-1) })).id);
  for (const at of lost)
    await node.server.inject({ method: 'DELETE', url: `/api/v1/memory/${ids[at]}?space=${space}` });
  const left = ids.filter((_, at) => !lost.includes(at));
  expect(await texts('runtime')).toEqual(['The runtime is Node 22']);
  for (const id of left)
    expect((await call('memory_history', { id })).memories).toMatchObject(left.map((id) => ({ id })));
  expect(await call('forget', { id: ids[3] })).toEqual({ forgotten: true, copies: left.length - 1 });
  expect(await texts('runtime')).toEqual([]);
});

test('a result ends by its size, and a list goes on from there', async () => {
  const { store, call } = newSpace();
  await Promise.all(Array.from({ length: 30 }, (_, at) => store(`Report ${at} ${'報告 '.repeat(700)}`)));
  const sizes: number[] = [];
  for (let cursor: string | undefined = ''; cursor !== undefined;) {
    const page = await call('list_memories', { limit: 100, cursor });
    expect(Buffer.byteLength(JSON.stringify(page))).toBeLessThan(41_000);
    sizes.push(page.memories.length);
    cursor = page.next;
  }
  expect(sizes).toEqual([8, 8, 8, 6]);
  expect((await call('recall', { query: 'report', limit: 100 })).missing).toContain('for lack of room');
});
