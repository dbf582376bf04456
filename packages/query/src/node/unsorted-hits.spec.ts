import { DatabaseSync } from 'node:sqlite';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createSearch } from '../index.js';

const ascending = (a, b) => a - b;
const forms = {
  'an array': (hits) => async () => hits,
  'a stream': (hits) =>
    async function* () {
      yield* hits;
    },
  'a slow stream': (hits) =>
    async function* () {
      for (const hit of hits) yield await nextTurn(hit);
    },
};

function searchOf(replicasByShard, order = ascending, key = String) {
  const shards = Object.fromEntries(Object.entries(replicasByShard).map(([name, replicas]) => [name, { replicas }]));
  return createSearch({ shards, order, key, prefer: 'first' });
}

function watchWarnings() {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  onTestFinished(() => warn.mockRestore());
  return () => warn.mock.calls.filter(([, { code }]) => code === 'ENGRAM_UNSORTED_HITS').map(([message]) => message);
}

function sqliteShard(values, sql) {
  const database = new DatabaseSync(':memory:');
  onTestFinished(() => database.close());
  database.exec('create table products (value)');
  for (const value of values) database.prepare('insert into products values (?)').run(value);
  return [async (after, { limit }) => database.prepare(sql).all(after, limit)];
}

test('pages of SQLite fail beside localeCompare, and are whole with the same collation', async () => {
  const names = ['apple', 'Banana', 'cherry', 'Date', 'elder', 'Fig', 'grape', 'Hazel'];
  async function pages(collation) {
    const sql = `select value from products where value > ? ${collation} order by value ${collation} limit ?`;
    const shards = { west: sqliteShard(names.slice(0, 4), sql), east: sqliteShard(names.slice(4), sql) };
    const search = searchOf(
      shards,
      (a, b) => a.value.localeCompare(b.value),
      ({ value }) => value,
    );
    const seen = [];
    for (;;) {
      const { hits } = await search(seen.at(-1) ?? '', { limit: 3, partial: 'refuse' });
      if (hits.length === 0) return seen;
      seen.push(...hits.map(({ value }) => value));
    }
  }
  await expect(pages('')).rejects.toMatchObject({
    code: 'unavailable',
    message: expect.stringMatching(/The shard west sorts otherwise than `order`: .*Date.* before .*apple/),
    hint: expect.stringContaining('collation'),
  });
  expect(await pages('collate nocase')).toEqual(names);
});

test('nulls that SQLite puts first fail a shard if the order puts them last', async () => {
  const order = (a, b) => (a.value ?? 1e9) - (b.value ?? 1e9);
  const search = (nulls) => {
    const sql = `select rowid, value from products where rowid > ? order by value ${nulls} limit ?`;
    return searchOf({ shop: sqliteShard([2, null, 1, null], sql) }, order, ({ rowid }) => `${rowid}`)(0, { limit: 3 });
  };
  await expect(search('')).rejects.toThrow('The shard shop sorts otherwise');
  expect((await search('nulls last')).hits.map(({ value }) => value)).toEqual([1, 2, null]);
});

for (const [form, answerWith] of Object.entries(forms)) {
  test(`${form} that is out of order and ends at the limit is missing, with its hits`, async () => {
    const search = searchOf({ good: [answerWith([7])], bad: [answerWith([2, 1, 3])] });
    const cause = { code: 'precondition_failed', details: { shard: 'bad', outOfOrder: ['2', '1'] } };
    const answer = { hits: [7], partial: true, coverage: 0.5, missing: [{ shard: 'bad', reason: 'failed', cause }] };
    expect(await search('', { limit: 3 })).toMatchObject(answer);
    expect((await Array.fromAsync(search.stream('', { limit: 3 }))).at(-1)).toMatchObject(answer);
    await expect(Array.fromAsync(search.stream('', { limit: 3, partial: 'refuse' }))).rejects.toThrow('shard bad');
  });

  test(`after ${form} that is out of order, the next replica is asked`, async () => {
    const search = searchOf({ shop: [answerWith([5, 9, 4]), answerWith([1, 4, 5])] });
    expect(await search('', { limit: 3 })).toMatchObject({ hits: [1, 4, 5], partial: false });
  });

  test(`${form} that is out of order and ends before the limit is sorted`, async () => {
    const search = searchOf({ shop: [answerWith([3, 1, 2])] });
    expect(await search('', { limit: 4 })).toMatchObject({ hits: [1, 2, 3], partial: false });
  });

  test.each([
    ['0', (a, b) => a[0] - b[0]],
    ['1', (a, b) => (a[0] < b[0] ? -1 : 1)],
    ['-1', (a, b) => (a[0] > b[0] ? 1 : -1)],
  ])(`${form} may have ties in any order, for which the order gives %s`, async (_, order) => {
    const search = searchOf({ shop: [answerWith(['1z', '1a', '2m'])] }, order);
    expect(await search('', { limit: 3 })).toMatchObject({ hits: { length: 3 }, partial: false });
    const beside = searchOf({ early: [async () => ['1a', '2a', '2b']], late: [answerWith(['2c', '3a'])] }, order);
    const { hits } = await beside('', { limit: 3 });
    expect(hits.map(([digit]) => digit)).toEqual(['1', '2', '2']);
  });
}

test('a stream that was out of order is read on behind a hit that is too bad', async () => {
  const search = searchOf({ early: [async () => [10, 11, 12, 13, 14]], late: [forms['a slow stream']([2, 1, 99, 0])] });
  expect(await search('', { limit: 5 })).toMatchObject({ hits: [0, 1, 2, 10, 11], partial: false });
});

test('an endless stream that is out of order is stopped at the limit, while the search goes on', async () => {
  const ended = Promise.withResolvers();
  async function* descending() {
    try {
      for (let hit = 0; ; hit--) yield hit;
    } finally {
      ended.resolve([1]);
    }
  }
  const search = searchOf({ endless: [descending], last: [() => ended.promise] });
  expect(await search('', { limit: 3 })).toMatchObject({ hits: [1], missing: [{ shard: 'endless' }] });
});

test('the summary of an answer that is out of order does not count', async () => {
  const shardOf = (hits) => ({ replicas: [async () => ({ hits, summary: 10 })] });
  const shards = { good: shardOf([1, 2]), bad: shardOf([4, 3]) };
  const search = createSearch({ shards, order: ascending, key: String, mergeSummaries: (a, b) => a + b });
  expect(await search('', { limit: 2 })).toMatchObject({ summary: 10, partial: true });
});

test('an array beyond the limit is sorted, and causes one warning if it is out of order', async () => {
  const warnings = watchWarnings();
  const search = searchOf({ sorted: [async () => [4, 5, 6]], whole: [async () => [3, 2, 1]] });
  for (let round = 0; round < 2; round++)
    expect(await search('', { limit: 2 })).toMatchObject({ hits: [1, 2], partial: false });
  expect(warnings()).toEqual([expect.stringContaining('The shard whole')]);
});
