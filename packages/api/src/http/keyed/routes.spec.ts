import { EngramClient } from '@engram/client';
import { createMemoryClient } from '@engram/rpc';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { someOf } from '../../../../../tools/testing/test-tier.js';
import { RoutedNodes } from '../../../test/routed-nodes.js';
import { quickFetch } from '../../../test/quick-tier.js';

let nodes: RoutedNodes;
beforeAll(async () => void (nodes = await RoutedNodes.start(['n1', 'n2'])));
afterAll(() => nodes.end());

const key = '../ada & ü+';
const textsOf = async (memory: EngramClient) => (await memory.list()).memories.map(({ content }) => content);
const codeOf = (call: Promise<unknown>) =>
  call.then(
    () => 'ok',
    ({ code }) => code,
  );

describe.each(['n1', 'n2'])('through %s', (name) => {
  let spaces = 0;
  function begin(options = {}) {
    const [space, { url }] = [`${name}-${++spaces}`, nodes.get(name)];
    nodes.place(space, 'n1', []);
    return { space, url, memory: new EngramClient({ url, space, discover: false, fetch: quickFetch, ...options }) };
  }

  test.each(
    someOf([
      ['key', (memory) => memory.forgetByKey(key)],
      ['id', (memory, id) => memory.forget(id)],
      ['filter', (memory) => memory.forgetMatching({ tag: 'new' }, { confirm: true })],
    ]),
  )('a key has one memory, and forgetting it by %s leaves none', async (_, forget) => {
    const { memory } = begin();
    await Promise.all(['Oslo', 'Graz'].map((city) => memory.put(key, `Lives in ${city}`)));
    const last = await memory.put(key, 'Lives in Turin', { tags: ['new'] });
    expect(await memory.getByKey(key)).toEqual(last);
    expect((await memory.recall('lives')).memories.map((hit) => hit.memory)).toEqual([last]);
    await forget(memory, last.id);
    expect([await memory.getByKey(key), await textsOf(memory)]).toEqual([undefined, []]);
    expect(await codeOf(memory.put(key, 'Back', { ifVersion: last.id }))).toBe('version_conflict');
    expect(await codeOf(memory.put(key, 'Back', { ifVersion: null }))).toBe('ok');
  });

  test('one of two puts that expect the same version succeeds', async () => {
    const { memory } = begin();
    const { id } = await memory.put(key, 'free');
    const codes = await Promise.all(['pro', 'team'].map((plan) => codeOf(memory.put(key, plan, { ifVersion: id }))));
    expect(codes.sort()).toEqual(['ok', 'version_conflict']);
  });

  test('a late retry undoes no later put', async () => {
    const sent = [];
    const { memory } = begin({ fetch: (...request) => (sent.push(request), quickFetch(...request)) });
    await memory.put(key, 'first');
    await memory.forgetByKey(key);
    const { id } = await memory.put(key, 'second', { ifVersion: null });
    await memory.put(key, 'third', { ifVersion: id });
    const again = await Promise.all(sent.map((request) => quickFetch(...request)));
    expect(again.map(({ status }) => status)).toEqual([200, 204, 409, 200]);
    expect((await again[2].json()).error.indeterminate).toBe(true);
    expect(await textsOf(memory)).toEqual(['third']);
  });

  test('an import keeps the key, and brings no earlier version back', async () => {
    const [{ memory }, { memory: copy }] = [begin(), begin()];
    const { id, content, metadata } = await memory.put(key, 'exported');
    await copy.remember(content, { id, metadata });
    await copy.put(key, 'changed', { ifVersion: id });
    expect(await codeOf(copy.remember(content, { id, metadata }))).toBe('id_forgotten');
    const wrong = [
      copy.remember(content, { id }),
      copy.remember(content, { metadata }),
      copy.put('other', content, { metadata: { 'engram.supersedes': id } }),
      copy.put('other', content, { ifVersion: id }),
      ...['', 'ü'.repeat(513), '\ud800', undefined].flatMap((odd) => [copy.put(odd, content), copy.forgetByKey(odd)]),
    ];
    expect(await Promise.all(wrong.map(codeOf))).toEqual(wrong.map(() => 'invalid_argument'));
  });

  test('a version from elsewhere replaces an earlier import, but no put and no forget', async () => {
    const [source, imported, put, forgotten] = [0, 1, 2, 3].map(() => begin().memory);
    const copy = (to, { id, content, metadata }) => codeOf(to.remember(content, { id, metadata }));
    await copy(imported, await source.put(key, 'first'));
    for (const memory of [put, forgotten]) await memory.put(key, 'own');
    await forgotten.forgetByKey(key);
    await source.put(key, 'second');
    const last = await source.put(key, 'third');
    const all = [imported, put, forgotten];
    expect(await Promise.all(all.map((to) => copy(to, last)))).toEqual(['ok', 'version_conflict', 'version_conflict']);
    expect(await Promise.all(all.map(textsOf))).toEqual([['third'], ['own'], []]);
  });

  test('correcting a version is a put that expects it', async () => {
    const { memory } = begin();
    const correct = ({ id }, content, more = {}) =>
      memory.remember(content, { metadata: { 'engram.supersedes': id, user: 'u1' }, ...more });
    const first = await memory.put(key, 'Oslo');
    const [second] = await Promise.all([correct(first, 'Graz', { id: 'once' }), memory.remember('Tea')]);
    expect(second.metadata).toEqual({ 'engram.key': key, user: 'u1' });
    expect([await memory.getByKey(key), await correct(first, 'Graz', { id: 'once' })]).toEqual([second, second]);
    expect(await codeOf(correct(first, 'Rome'))).toBe('version_conflict');
    expect([await memory.forget(first.id), await textsOf(memory)]).toEqual([true, ['Tea', 'Graz']]);
    expect([await memory.forget(second.id), await memory.forget(first.id)]).toEqual([true, true]);
    expect([await codeOf(correct(second, 'Rome')), await textsOf(memory)]).toEqual(['version_conflict', ['Tea']]);
  });

  test('what a version has superseded stays hidden after its correction', async () => {
    const { memory } = begin();
    const over = ({ id }) => ({ metadata: { 'engram.supersedes': id } });
    const first = await memory.put(key, 'Lives in Graz', over(await memory.remember('Lives in Oslo')));
    const second = await memory.remember('Lives in Rome', over(first));
    expect((await memory.recall('lives')).memories.map((hit) => hit.memory)).toEqual([second]);
  });

  test('the last put of a batch stays, and pages meet a key once while it is put', async () => {
    const { memory, space, url } = begin();
    const body = JSON.stringify(['a', 'b', 'c'].flatMap((content) => ['x', 'y'].map((key) => ({ key, content }))));
    const headers = { 'content-type': 'application/json' };
    await (await quickFetch(`${url}/api/v1/memory/batch?space=${space}`, { method: 'POST', headers, body })).text();
    expect(await textsOf(memory)).toEqual(['c', 'c']);
    const { next } = await memory.list({ limit: 1 });
    for (const each of ['x', 'y']) await memory.put(each, 'd');
    expect((await memory.list({ after: next })).memories).toHaveLength(1);
  });

  test('gRPC puts, gets and forgets by key', async () => {
    const [memorySpace, client] = [begin().space, createMemoryClient({ address: nodes.get(name).grpcAddress })];
    onTestFinished(() => client.close());
    const put = (metadata) =>
      codeOf(client.store({ draft: { memorySpace, content: 'tea', metadata }, ifVersion: 'none' }));
    const keyed = { 'engram.key': key };
    expect([await put(keyed), await put(keyed), await put({})]).toEqual(['ok', 'version_conflict', 'invalid_argument']);
    expect((await client.get({ memorySpace, key })).memory.content).toBe('tea');
    const { id } = (await client.get({ memorySpace, key })).memory;
    await client.store({ draft: { memorySpace, content: 'rum', metadata: { 'engram.supersedes': id } } });
    expect((await client.get({ memorySpace, key })).memory.content).toBe('rum');
    await client.forget({ memorySpace, key });
    expect(await codeOf(client.get({ memorySpace, key }))).toBe('memory_not_found');
  });
});
