/** Filters and versions of memories, through every node of a cluster. */
import { EngramClient, type Memory } from '@engram/client';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { RoutedNodes } from '../../../test/routed-nodes.js';
import { inheritedMetadata } from '@engram/agents/corrections';
import { quickFetch } from '../../../test/quick-tier.js';

let nodes: RoutedNodes;
beforeAll(async () => void (nodes = await RoutedNodes.start(['n1', 'n2'])));
afterAll(() => nodes.end());

const idsOf = ({ memories }: { readonly memories: readonly Memory[] }): readonly string[] =>
  memories.map(({ id }) => id);

// One of the two forwards the requests of a space.
describe.each(['n1', 'n2'])('through %s', (name) => {
  const slowIfForwarded = name === 'n1' ? '' : ' @slow';
  const clientOf = (space: string): EngramClient =>
    new EngramClient({ url: nodes.get(name).url, space, discover: true, fetch: quickFetch });

  test(`lists and recalls are filtered by author, metadata and time, on every page${slowIfForwarded}`, async () => {
    const memory = clientOf('filters');
    for (const [id, written_by, floor, whenMs] of [
      ['a', 'ada', 3, 1_000],
      ['b', 'bo', 3, 2_000],
      ['c', 'ada', '3', 3_000],
      ['d', 'ada', 4, 4_000],
      ['e', 'ada', 3, 5_000],
    ] as const)
      await memory.remember('The ferry leaves', { id, whenMs, metadata: { written_by, floor } });
    const filter = { metadata: { written_by: 'ada', floor: 3 }, beforeMs: 5_000 };

    const { memories } = await memory.recall({ text: 'ferry', ...filter });
    expect(memories.map((hit) => hit.memory.id).toSorted()).toEqual(['a', 'c']);
    expect(idsOf(await memory.list(filter))).toEqual(['a', 'c']);
    expect(idsOf(await memory.list({ ...filter, afterMs: 2_000 }))).toEqual(['c']);
    await expect(memory.list({ author: 'bo' } as never)).rejects.toThrow(/author/);
    const first = await quickFetch(
      `${nodes.get(name).url}/api/v1/memory?space=filters&limit=1&metadata=floor=3&metadata=written_by=ada`,
    );
    const next = await quickFetch(`${nodes.get(name).url}${/<(.*)>/.exec(first.headers.get('link')!)![1]}`);
    expect(await next.json()).toMatchObject([{ id: 'c' }]);
  });

  test(`a memory that another supersedes is not recalled, stays in the history, and returns when that one is forgotten${slowIfForwarded}`, async () => {
    const memory = clientOf('versions');
    const [porto, lisbon, faro, braga] = ['porto', 'lisbon', 'faro', 'braga'].map((town) => `${name}-${town}`) as [
      string,
      string,
      string,
      string,
    ];
    const lives = (id: string, whenMs: number, older?: string) =>
      memory.remember(`Ada lives in ${id}`, {
        id,
        whenMs,
        tags: [name],
        ...(older && { metadata: { 'engram.supersedes': older } }),
      });
    const recalled = async (superseded = false) =>
      (await memory.recall({ text: 'Ada', tags: [name], superseded })).memories.map((hit) => hit.memory.id).toSorted();
    await lives(porto, 1_000);
    await lives(lisbon, 2_000, porto);
    await lives(faro, 3_000, lisbon);
    await lives(braga, 4_000, lisbon);

    expect(await recalled()).toEqual([braga, faro]);
    expect(await recalled(true)).toHaveLength(4);
    for (const id of [porto, lisbon, faro])
      expect(idsOf(await memory.history(id))).toEqual([porto, lisbon, faro, braga]);
    expect((await memory.list({ tag: name })).superseded).toEqual([lisbon, porto]);
    expect(await memory.list({ tag: name, after: lisbon })).toMatchObject({ superseded: [porto] });

    await memory.forget(lisbon);
    expect(await memory.list({ tag: name })).not.toHaveProperty('superseded');
    expect(await recalled()).toEqual([braga, faro, porto]);
    expect(await memory.history(faro)).toMatchObject({
      memories: [{ id: faro }, { id: braga }],
      missing: [`${lisbon} was forgotten, or never stored`],
    });
    expect(await memory.history(lisbon)).toEqual({ memories: [], missing: [] });
  });

  test('a chain whose versions name the earlier ones survives the loss of its links', async () => {
    const memory = clientOf(`links-${name}`);
    let older: Memory | undefined;
    for (const id of ['18', '20', '22', '24']) {
      const metadata = older && { ...inheritedMetadata(older.metadata), 'engram.supersedes': older.id };
      older = await memory.remember(`The runtime is Node ${id}`, { id, ...(metadata && { metadata }) });
    }
    const recalled = async () => (await memory.recall('runtime')).memories.map((hit) => hit.memory.id);
    for (const id of ['20', '22']) {
      await memory.forget(id);
      expect(await recalled()).toEqual(['24']);
      expect((await memory.list()).superseded).toContain('18');
    }
    await memory.forget('24');
    expect(await recalled()).toEqual(['18']);
  });

  test('a read tells a forgotten id from an unknown one by a field', async () => {
    const memory = clientOf('gone');
    await memory.forget((await memory.remember('The ferry leaves', { id: name })).id);
    const errorOf = async (id: string) =>
      (await (await quickFetch(`${nodes.get(name).url}/api/v1/memory/${id}?space=gone`)).json()).error;
    expect(await errorOf(name)).toMatchObject({ code: 'memory_not_found', forgotten: true });
    expect(await errorOf('unknown')).not.toHaveProperty('forgotten');
  });

  test('a history ends where versions form a circle, and says when it is cut', async () => {
    const memory = clientOf('circles');
    const ids = Array.from({ length: 60 }, (_, at) => `${name}-${at}`);
    const versions = ids.map((id, at) => ({ id, content: id, metadata: { 'engram.supersedes': ids.at(at - 1)! } }));
    await memory.rememberMany(versions);
    const { memories, missing } = await memory.history(ids[0]!);
    expect([memories.length, missing]).toEqual([50, [expect.stringContaining('not all versions')]]);
    expect(idsOf({ memories })).toEqual([...ids.slice(-24), ...ids.slice(0, 26)]);
  });

  test.each([
    [{ 'engram.supersedes': 'no id!' }, /engram\.supersedes.* is .*no id!/],
    [{ 'engram.supersedes': 'self' }, /engram\.supersedes/],
    [{ 'engram.expires_at': '2027-05-01 09:00' }, /engram\.expires_at/],
    [{ 'engram.expires_at': '2027-02-30T09:00:00Z' }, /engram\.expires_at/],
    [{ 'engram.expires': '2027-05-01T09:00:00Z' }, /reserved/],
  ])('the metadata %j would have no effect, and is refused', async (metadata, said) => {
    await expect(clientOf('refusals').remember('x', { id: 'self', metadata })).rejects.toMatchObject({
      code: 'invalid_argument',
      message: expect.stringMatching(said),
    });
  });

  test.each([
    ['GET', '/api/v1/memory?metadata=ada', undefined, /names no value/],
    ['GET', '/api/v1/recall?metadata=a=1&metadata=a=2', undefined, /two values/],
    ['GET', `/api/v1/memory?metadata=a=${'x'.repeat(300)}`, undefined, /longer than 255/],
    ['GET', '/api/v1/memory?after=2026-01-02T00:00:00Z&before=2026-01-01T00:00:00Z', undefined, /later than after/],
    ['POST', '/api/v1/recall', { cue: { metadata: { a: { b: 1 } } } }, /nothing can be filtered/],
    ['POST', '/api/v1/recall', { cue: { superseded: true } }, /is empty/],
  ] as const)('a filter that no memory can pass is refused: %s %s', async (method, path, body, said) => {
    expect(await nodes.get(name).request(method, path, body)).toMatchObject({
      status: 400,
      body: { error: { message: expect.stringMatching(said) } },
    });
  });
});
