/** What the client sends, and makes of responses. A function stands in for the node, on which this package does not depend. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { EngramClient } from './engram-client.js';

const time = '2024-05-01T09:00:00.000Z';
const memory = (id: string) => ({ id, memory_space: 'default', content: id, tags: [], when: time, stored_at: time });

function clientOf(respond: (url: URL, body: never) => Response, options = {}) {
  const sent: RequestInit[] = [];
  const fetch = async (url: string, init: RequestInit) => {
    sent.push(init);
    return respond(new URL(url), init.body && JSON.parse(init.body as string));
  };
  return { sent, client: new EngramClient({ url: 'http://node.example', fetch, ...options }) };
}

test.each([{ urls: [] }, { url: [] }, { discover: 'yes' }, { consistency: 'strong' }])(
  'the options %j are refused',
  (options) => {
    expect(() => clientOf(() => expect.fail(), options)).toThrow(expect.objectContaining({ code: 'invalid_options' }));
  },
);

test.each([
  [undefined, ['a', 'b'], 'first a b'],
  ['newest', ['b', 'a'], 'first b a'],
  [undefined, ['b', 'a'], 'first b refused'],
  [undefined, ['a', 'a'], 'first a refused'],
  ['newest', ['a', 'a'], 'first a refused'],
])('a list in the order %s with the cursors %j yields: %s', async (order, cursors, expected) => {
  const { client, sent } = clientOf(({ searchParams }) => {
    const next = cursors[sent.length - 1];
    const headers = next ? { link: `</?cursor=${next}>; rel="next"` } : {};
    return Response.json([memory(searchParams.get('cursor') ?? 'first')], { headers });
  });
  const seen: string[] = [];
  try {
    for await (const { id } of client.all({ order })) seen.push(id);
  } catch (error) {
    seen.push(/page after \w again/.test(String(error)) ? 'refused' : String(error));
  }
  expect(seen.join(' ')).toBe(expected);
});

test.each([
  [65, 1, [64, 1]],
  [3, 100_000, [2, 1]],
  [2, 260_000, [1, 1]],
])('%i calls with %i characters go in requests of %j', async (length, characters, sizes) => {
  const { client, sent } = clientOf((_, body) =>
    Response.json(Array.isArray(body) ? body.map(() => ({ outcome: 'stored', stored_at: time })) : memory(body.id)),
  );
  const ids = Array.from({ length }, (_, at) => `m${at}`);
  const stored = await Promise.all(ids.map((id) => client.remember('x'.repeat(characters), { id })));
  expect(stored.map(({ id }) => id)).toEqual(ids);
  expect(sent.map(({ body }) => [JSON.parse(body as string)].flat().length)).toEqual(sizes);
});

test('an item of a batch fails alone, and is sent again only where that tells more', async () => {
  const refused = (code: string) => ({
    outcome: 'refused',
    error: { code, message: code, hint: '', retryable: false },
  });
  const results = [refused('forbidden'), refused('payload_too_large'), { outcome: 'already_stored' }];
  const { client, sent } = clientOf((_, body) => Response.json(Array.isArray(body) ? results : memory(body.id)), {
    key: 'k1',
  });
  const ended = await Promise.allSettled(['a', 'b', 'c'].map((id) => client.remember('tea', { id })));
  expect(ended).toMatchObject([
    { reason: { code: 'forbidden' } },
    { value: { content: 'b' } },
    { value: { content: 'c' } },
  ]);
  expect(ended[0].reason.details).not.toHaveProperty('indeterminate');
  expect(sent.map(({ headers }) => headers.authorization)).toEqual(Array(3).fill('Bearer k1'));
});

test('a certificate that is refused ends a call at its first attempt', async () => {
  const { client, sent } = clientOf(() => {
    throw new TypeError('fetch failed', { cause: { code: 'CERT_HAS_EXPIRED', message: 'expired' } });
  });
  await expect(client.get('a')).rejects.toMatchObject({
    code: 'unavailable',
    retryable: false,
    details: { tls: 'CERT_HAS_EXPIRED' },
  });
  expect(sent).toHaveLength(1);
});

test('events are read across chunks, without the signs of life, and their reader ends the connection', async () => {
  const chunks = [': alive\n\nid: 1\nevent: dead\nda', 'ta: {"a":1}\n', '\ndata: 2\n\n'];
  const body = new ReadableStream({ start: (stream) => chunks.forEach((chunk) => stream.enqueue(Buffer.from(chunk))) });
  const { client, sent } = clientOf(() => new Response(body));
  const events = [];
  for await (const event of client.events()) if (events.push(event) === 2) break;
  expect(events).toEqual([
    { type: 'dead', data: { a: 1 } },
    { type: 'message', data: 2 },
  ]);
  expect(sent.map(({ signal }) => signal!.aborted)).toEqual([true]);
});

const responses = {
  partial: () => Response.json(memory('old'), { headers: { 'x-engram-partial': 'the primary is away' } }),
  current: () => Response.json(memory('new')),
  absent: () => Response.json({ error: { code: 'memory_not_found', message: 'No.' } }, { status: 404 }),
  down: () => expect.fail('refused'),
};

test.each([
  [['partial', 'current', 'down'], {}, { id: 'new' }, 2],
  [['partial', 'down', 'absent'], {}, undefined, 3],
  [['partial', 'down', 'partial'], {}, { id: 'old', partial: true }, 3],
  [['partial', 'current'], { consistency: 'any' }, { id: 'old', partial: true }, 1],
  [['current', 'partial'], {}, { id: 'new' }, 1],
])('from nodes that are %j, a read with %j returns %j', async (nodes, options, expected, requests) => {
  for (const read of ['get', 'getByKey']) {
    const url = nodes.map((state, at) => `http://${state}:${8_000 + at}`);
    const { client, sent } = clientOf(({ hostname }) => responses[hostname](), { url, ...options });
    const found = await client[read]('city');
    expect([found && { id: found.id, partial: found.partial }, sent.length]).toEqual([expected, requests]);
  }
});

test('a node that hangs does not cost a read its partial response', async () => {
  const fetch = async (url: string, { signal }: RequestInit) =>
    url.startsWith('http://partial')
      ? responses.partial()
      : new Promise<never>((_, reject) => signal!.addEventListener('abort', reject));
  const client = new EngramClient({ url: ['http://partial', 'http://hanging'], fetch, timeoutMs: 50 });
  expect(await client.getByKey('city')).toMatchObject({ id: 'old', partial: true });
});

test('the details of a partial memory can be put again', async () => {
  const { client, sent } = clientOf(responses.partial);
  const { id: _id, storedAtMs: _storedAtMs, content, ...details } = await client.getByKey('city');
  await client.put('city', content, details);
  expect(sent[1]!.body).not.toContain('partial');
});

test('a forget with a misspelt option is refused, and sends nothing', async () => {
  const { client, sent } = clientOf(() => Response.json(memory('a')));
  await expect(client.forget('a', { dry_run: true } as never)).rejects.toMatchObject({
    code: 'invalid_options',
    message: expect.stringMatching(/dry_run is unknown to forget.*dryRun/),
  });
  for (const options of ['travel', null, { spce: 'travel' }, new Map([['dryRun', true]])] as never[])
    await expect(client.forget('a', options)).rejects.toMatchObject({ code: 'invalid_options' });
  expect(sent).toEqual([]);
  await client.forget('a', { dryRun: true });
  await client.forget('a');
  expect(sent.map(({ method }) => method)).toEqual(['GET', 'DELETE']);
});

test.each(['forget', 'get', 'history'] as const)('%s asks the named space, or that of the client', async (call) => {
  const asked: (string | null)[] = [];
  const respond = ({ searchParams }: URL) => (asked.push(searchParams.get('space')), Response.json({ memories: [] }));
  const { client } = clientOf(respond, { space: 'own' });
  for (const options of [undefined, { space: 'travel' }]) await client[call]('a', options);
  expect(asked).toEqual(['own', 'travel']);
});

const pages = {
  stale: () => Response.json([memory('forgotten')], { headers: { 'x-engram-partial': 'the primary is away' } }),
  first: () => Response.json([memory('a')], { headers: { link: '</?cursor=a>; rel="next"' } }),
  last: () => Response.json([memory('b')]),
};

test.each([
  [['first', 'last'], {}, 'a b'],
  [['first', 'stale'], {}, 'a forgotten(partial)'],
  [['first', 'stale'], { consistency: 'any' }, 'a forgotten(partial)'],
])('from the pages %j, all with %j yields: %s', async (script, options, expected) => {
  const { client, sent } = clientOf(() => pages[script[sent.length - 1] ?? 'stale'](), options);
  const seen: string[] = [];
  for await (const { id, partial } of client.all()) seen.push(partial ? `${id}(partial)` : id);
  expect(seen.join(' ')).toBe(expected);
});

test('all leaves a stale node for a current one, and list reports it', async () => {
  const url = ['http://stale', 'http://last'];
  const { client } = clientOf(({ hostname }) => pages[hostname](), { url });
  expect(await client.list()).toMatchObject({ partial: true });
  expect((await client.all().next()).value).toMatchObject({ id: 'b' });
});

const circular = { items: [] };
circular.items.push(circular, circular);
const changedByJson = [new Set('a'), new Map(), NaN, Infinity, new Date(0), /a/, Buffer.of(1), 1n, () => 1, Symbol()];

test.each([
  ...[...changedByJson, [undefined], new Array(1), { toJSON: () => 1 }, circular].map((value) => ({
    metadata: { list: [{ value }] },
  })),
  { metadata: new Map([['user', 'ann']]) },
  { tags: new Set(['tea']) },
  { confidence: NaN },
  { whenMs: null },
  { embedding: [1, NaN] },
  { embedding: Float32Array.of(Infinity) },
  { embedding: Promise.resolve([1]) },
])('no call sends details that JSON would change (%#)', async (details) => {
  const { client, sent } = clientOf(() => expect.fail());
  const calls = [
    client.remember('tea', details),
    client.rememberMany([{ content: 'tea', ...details }]),
    client.put('drink', 'tea', details),
    ...('confidence' in details || 'whenMs' in details ? [] : [client.recall({ text: 'tea', ...details })]),
  ];
  await Promise.all(calls.map((call) => expect(call).rejects.toMatchObject({ code: 'invalid_argument' })));
  expect(sent).toEqual([]);
});

test('JSON is sent as it is, without the fields that are undefined', async () => {
  const { client, sent } = clientOf(() => Response.json(memory('a')));
  const shared = Object.assign(Object.create(null), { toJSON: 'a text' });
  const metadata = { list: [0.5, null, '', false, shared, shared], empty: {} };
  await client.remember('tea', { metadata: { ...metadata, absent: undefined }, embedding: Float32Array.of(0.5) });
  const body = JSON.parse(sent[0]!.body);
  expect([body.metadata, body.embedding]).toEqual([metadata, [0.5]]);
});

test('a put is conditional or refused if it has ifVersion, and unconditional without it', async () => {
  const queries: string[] = [];
  const { client } = clientOf(({ search }) => (queries.push(search), Response.json(memory('a'))));
  for (const ifVersion of [undefined, []])
    await expect(client.put('seat', 'ann', { ifVersion })).rejects.toMatchObject({ details: { option: 'ifVersion' } });
  for (const details of [{ ifVersion: 'a' }, { ifVersion: null }, {}]) await client.put('seat', 'ann', details);
  expect(queries).toEqual(['?if_version=a', '?if_version=none', '']);
});

test('a draft whose space is undefined goes to the space of its call', async () => {
  const { client, sent } = clientOf(() => Response.json([{}, {}]));
  const drafts = [undefined, 'own'].map((space) => ({ content: 'tea', space }));
  await client.rememberMany(drafts, { space: 'travel' });
  expect(JSON.parse(sent[0]!.body).map((draft) => draft.memory_space)).toEqual(['travel', 'own']);
});

const absent = { error: { code: 'space_not_found', message: 'No such space.', space: 'new' } };

test.each([
  ['recall', (client) => client.recall('tea', { space: ['new', 'old'] }), Response.json(absent, { status: 404 })],
  ['deleteSpace', (client) => client.deleteSpace('old'), Response.json({ memories: 1, generation: 0 })],
])('the second request of %s has only the time that the first has left', async (_, call, first) => {
  const realNow = performance.now.bind(performance);
  const now = vi.spyOn(performance, 'now');
  onTestFinished(() => now.mockRestore());
  const { client, sent } = clientOf(
    () => {
      now.mockImplementation(() => realNow() + 3_599_990);
      const { signal } = sent.at(-1)!;
      if (sent.length === 1) return first;
      return new Promise((_, reject) => signal!.addEventListener('abort', () => reject(signal!.reason)));
    },
    { timeoutMs: 3_600_000 },
  );
  await expect(call(client)).rejects.toMatchObject({ code: 'deadline_exceeded' });
});
