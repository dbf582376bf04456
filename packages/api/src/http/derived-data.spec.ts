/** Every response that is derived from memories, against a filter and a forget. The purge of each kind of file has its own test. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { httpNode, type HttpNode } from '../../test/http-node.js';
import { someOf } from '../../../../tools/testing/test-tier.js';

let node: HttpNode;
beforeAll(async () => {
  node = await httpNode();
  await fill('shared');
});
afterAll(() => node.close());

const ofAda = /lakeside|fertility|ada-\d/i;
const call = (method: 'GET' | 'POST' | 'DELETE', path: string, payload?: object, headers = {}) =>
  node.server.inject({ method, url: `/api/v1${path}`, headers, ...(payload && { payload }) });

const draft = (user: string, at: number, content: string, ms: number) => ({
  id: `${user}-${at}`,
  content,
  tags: [user],
  metadata: { user },
  when: new Date(ms),
  embedding: user === 'ada' ? [1, 0] : [0, 1],
});
const midnight = Date.UTC(2026, 1, 1);
const dayMs = 86_400_000;
const visit = (at: number) =>
  draft('ada', at, `Visit${at} at the Lakeside fertility clinic appointment`, midnight - 1_001 - at * dayMs);
const storeLatest = (space: string) => call('POST', `/memory?space=${space}`, visit(0), { 'idempotency-key': space });

/** Ada and Bo share a topic, and Bo has one of his own. Her last memory is the neighbour in time of his first. */
async function fill(space: string): Promise<void> {
  await storeLatest(space);
  await call('POST', `/memory/batch?space=${space}`, [
    ...Array.from({ length: 60 }, (_, at) => draft('kai', at, `filler${at} other${at}`, at * dayMs)),
    ...[1, 2, 3, 4, 5, 6].map(visit),
    ...[0, 1].map((at) => draft('bo', at, `Moved${at} my clinic appointment`, midnight + 1 + at * dayMs)),
    ...[2, 3, 4].map((at) => draft('bo', at, `Bowl${at} in the pottery class`, midnight + at * dayMs)),
    { id: 'correction', content: 'Cancelled', when: new Date(0), metadata: { 'engram.supersedes': 'ada-6' } },
  ]);
}

const recalls = [
  ['words', '/recall', { text: 'clinic' }],
  ['matched words', '/recall?explain=true', { text: 'lakeside clinic' }],
  ['corrected spellings', '/recall?explain=true', { text: 'fertilty' }],
  ['neighbours in time', '/recall', { text: 'Moved0' }],
  ['dates in a cue', '/recall', { text: 'clinic on 30 January 2026' }],
  ['vectors', '/recall', { embedding: [1, 0] }],
  ['earlier versions', '/recall', { text: 'Visit6', superseded: true }],
  ['patterns', '/recall?expand=patterns', { text: 'clinic appointment' }],
  ['streamed patterns', '/recall/stream?expand=patterns', { text: 'clinic appointment' }],
] as const;

const recall = (path: string, cue: object) => call('POST', path, { spaces: ['shared'], cue });

test.each(recalls)('without a filter, %s show the memories of everybody', async (_name, path, cue) => {
  expect((await recall(path, cue)).body).toMatch(ofAda);
});

describe.each([
  ['tag=bo', { tags: ['bo'] }],
  ['metadata=user=bo', { metadata: { user: 'bo' } }],
  ['match=user!=ada', { match: { user: { ne: 'ada' } } }],
  ['after=2026-02-01T00:00:00Z', { after: '2026-02-01T00:00:00Z' }],
])('under the filter %s', (query, filter) => {
  test.each(recalls)('%s show nothing of other memories', async (_name, path, cue) => {
    expect(await recall(path, { ...cue, ...filter })).toMatchObject({
      statusCode: 200,
      body: expect.not.stringMatching(ofAda),
    });
  });

  test('neither does a list, nor its cursor', async () => {
    const { statusCode, body, headers } = await call('GET', `/memory?space=shared&limit=2&${query}`);
    expect([statusCode, body + String(headers['link'])]).toEqual([200, expect.not.stringMatching(ofAda)]);
  });

  test('the words of another memory do not make its neighbour a hit', async () => {
    expect((await recall('/recall', { text: 'Visit0' })).body).toContain('bo-0');
    expect((await recall('/recall', { text: 'lakeside', ...filter })).json().memories).toEqual([]);
  });

  test('a pattern of memories that all pass stays', async () => {
    const { patterns } = (await recall('/recall?expand=patterns', { text: 'pottery', ...filter })).json();
    expect(patterns).toMatchObject([{ label: 'pottery class', sources: ['bo-2', 'bo-3', 'bo-4'] }]);
  });
});

test.each<[string, (space: string) => Promise<unknown>]>(
  someOf([
    [
      'ids',
      (space) => Promise.all([0, 1, 2, 3, 4, 5, 6].map((at) => call('DELETE', `/memory/ada-${at}?space=${space}`))),
    ],
    ['filter', (space) => call('POST', `/spaces/${space}/forget`, { tag: 'ada', confirm: true })],
    ['space', (space) => call('DELETE', `/spaces/${space}`)],
  ]),
)('after a forget by %s, no response has its words', async (space, forget) => {
  const reads = [
    ...recalls.map(([name, path, cue]) => [name, () => call('POST', path, { spaces: [space], cue })] as const),
    ...['/memory', '/memory/ada-1', '/memory/correction/history', '/consolidations'].map(
      (path) => [path, () => call('GET', `${path}?space=${space}`)] as const,
    ),
    ['a retry', () => storeLatest(space)] as const,
  ];
  const telling = async () => {
    const names: string[] = [];
    for (const [name, read] of reads) if (/lakeside|fertility/i.test((await read()).body)) names.push(name);
    return names;
  };
  await fill(space);
  expect(await telling()).toEqual(reads.map(([name]) => name));
  expect([await forget(space)].flat()[0]).toMatchObject({ statusCode: expect.toSatisfy((code) => code < 300) });
  expect(await telling()).toEqual([]);
});
