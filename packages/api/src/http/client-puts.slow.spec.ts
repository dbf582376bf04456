/** How `@engram/client` batches concurrent puts, against real nodes on loopback. Only the faults of the network are imitated. */
import { EngramClient } from '@engram/client';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { RoutedNodes } from '../../test/routed-nodes.js';

let nodes;
beforeAll(async () => void (nodes = await RoutedNodes.start(['n1', 'n2'])));
afterAll(() => nodes.end());

/** A client, and what it sends. `through` gets the number of the request, from 1. */
function start(space, through = (_number, send) => send()) {
  const sent = [];
  const recorded = (url, init) => {
    if (init.body === undefined) return fetch(url, init);
    const items = [JSON.parse(init.body)].flat();
    sent.push({ keys: items.map((item) => item && (item.key ?? 'no key')), under: init.headers['idempotency-key'] });
    return through(sent.length, () => fetch(url, init), url);
  };
  const direct = new EngramClient({ url: nodes.get('n1').url, space });
  return { memory: new EngramClient({ url: nodes.get('n1').url, space, fetch: recorded }), direct, sent };
}

const lost = () => Promise.reject(new TypeError('fetch failed'));

test('concurrent puts share a request, apart from stores and from puts with a condition', async () => {
  const { memory, sent } = start('shared');
  await Promise.all([
    memory.put('a', '1'),
    memory.remember('x'),
    memory.put('b', '2'),
    memory.put('c', '3', { ifVersion: null }),
    memory.put('d', '4', { ifVersion: null }),
    memory.remember('y'),
  ]);
  expect(sent.map(({ keys }) => keys.join()).sort()).toEqual(['a,b', 'c', 'd', 'no key,no key']);
});

test.each(['n1', 'n2'])(
  'each returns what a get returns, or the error that it would get alone: %s',
  async (primary) => {
    const space = `same-${primary}`;
    nodes.place(space, primary);
    const { memory } = start(space);
    const details = { tags: ['z', 'a'], confidence: 0, whenMs: 5, metadata: { a: [1, { b: null }] } };
    const refused = [
      ['blank', ''],
      ['', 'no key'],
      ['odd', 'text', { confidence: 'high' }],
    ];
    const errorOf = (call) => memory.put(...call).catch(({ code, message, hint }) => ({ code, message, hint }));

    const [plain, full, ...errors] = await Promise.all([
      memory.put('plain', 'one'),
      memory.put('full', 'two', details),
      ...refused.map(errorOf),
    ]);

    expect([plain, full]).toEqual([await memory.getByKey('plain'), await memory.getByKey('full')]);
    for (const [at, call] of refused.entries()) expect(errors[at]).toEqual(await errorOf(call));
    expect(errors.map(({ code }) => code)).toEqual(refused.map(() => 'invalid_argument'));
  },
);

test('the last put of a key in a request wins, and its id is the version', async () => {
  const { memory } = start('one-key');
  const puts = await Promise.all(['1', '2', '3'].map((text) => memory.put('k', text)));
  expect(new Set(puts.map(({ id }) => id)).size).toBe(3);
  expect(await memory.getByKey('k')).toEqual(puts[2]);
});

test('a repeated put does not replace a later value, also when the put before it has ended', async () => {
  const stop = new AbortController();
  const { memory, direct, sent } = start('repeated', async (number, send) => {
    const response = await send();
    if (number > 1) return response;
    await direct.put('b', 'later');
    stop.abort('enough');
    return lost();
  });

  const results = await Promise.allSettled([memory.put('a', '1', { signal: stop.signal }), memory.put('b', '2')]);

  expect(results).toMatchObject([{ reason: 'enough' }, { value: { content: '2' } }]);
  expect(sent).toEqual([
    { keys: ['a', 'b'], under: expect.any(String) },
    { keys: [null, 'b'], under: sent[0].under },
  ]);
  expect(await direct.getByKey('b')).toMatchObject({ content: 'later' });
});

test('a put that is repeated without its batch keeps its place, and shares no request with a new put', async () => {
  let next;
  const { memory, direct, sent } = start('regrouped', async (number, send) => {
    const response = await send();
    if (number > 1) return response;
    await direct.put('b', 'later');
    next = memory.put('c', '3');
    const [first] = await response.json();
    const error = { code: 'unavailable', message: 'no quorum', hint: '', retryable: true, indeterminate: true };
    return Response.json([first, { outcome: 'refused', error }]);
  });

  await Promise.all([memory.put('a', '1'), memory.put('b', '2')]);
  await next;

  expect(sent.filter(({ under }) => under === sent[0].under).map(({ keys }) => keys)).toEqual([
    ['a', 'b'],
    [null, 'b'],
  ]);
  expect(await direct.getByKey('b')).toMatchObject({ content: 'later' });
});

test('puts go one by one through a proxy that refuses batches', async () => {
  const { memory, direct } = start('proxied', (_number, send, url) =>
    url.endsWith('/batch') ? new Response('no', { status: 413 }) : send(),
  );
  await Promise.all([memory.put('a', '1'), memory.put('b', '2')]);
  expect((await direct.list()).memories).toHaveLength(2);
});

test.each([
  ['a lost response and a refusal', (number) => (number === 1 ? lost() : new Response('no', { status: 413 }))],
  [
    'a bug of the node',
    () => Response.json({ error: { code: 'internal', message: '', request_id: 'r' } }, { status: 500 }),
  ],
])('puts that may have happened fail rather than go under another idempotency key, after %s', async (_, respond) => {
  const { memory, sent } = start('unsure', (number, send) => send().then(() => respond(number)));
  const results = await Promise.allSettled([memory.put('a', '1'), memory.put('b', '2')]);
  expect(results.map(({ status }) => status)).toEqual(['rejected', 'rejected']);
  expect(new Set(sent.map(({ under }) => under)).size).toBe(1);
});
