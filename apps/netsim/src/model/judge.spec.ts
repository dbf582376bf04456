import { describe, expect, test } from 'vitest';
import { markNumbered } from './api.js';
import { Journal } from './journal.js';
import { judge } from './judge.js';

/** Writes a journal by hand. Each call takes a second, and begins a second after the one before. */
function story(failovers = []) {
  let nowMs = 0;
  const journal = new Journal(['notes'], () => nowMs);
  const space = journal.of('notes');
  const call = (kind, terms = {}) => ({
    kinds: [kind],
    node: 'n1',
    startMs: (nowMs += 1_000),
    endMs: (nowMs += 1_000),
    outcome: 'ok',
    reached: 'quorum',
    ...terms,
  });
  const listOf = (level, versions) => ({
    ...call('read'),
    scope: { kind: 'list' },
    level,
    memories: versions.map(({ id, draft }) => ({ space: 'notes', id, content: draft.content, isSuperseded: false })),
  });
  const retry = (version, terms) => void version.stores.push(call('store', { id: version.id, ...terms }));
  const broken = (judged) => judged.flatMap(({ name, violations }) => (violations.length > 0 ? [name] : []));
  const circumstances = { epochMs: 0, clockErrorMs: 0, hasLostDisk: false, failovers };
  return {
    store(terms = {}, { hasKey = false, ...more } = {}) {
      const content = markNumbered(space.versions.length);
      const draft = { id: `m${space.versions.length}`, content, tags: ['ada'], metadata: {}, ...more };
      const version = { space: 'notes', id: draft.id, hasKey, draft, stores: [] };
      space.versions.push(version);
      retry(version, terms);
      return version;
    },
    retry,
    forget: ({ id }, terms) => space.forgets.push(call('forget', { id, ...terms })),
    filter: (tag, terms) => space.filters.push(call('filter', { filter: { tag }, isComplete: true, ...terms })),
    policy: (policy, terms) => space.policies.push(call('policy', { policy, ...terms })),
    deletion: (generation, terms) =>
      space.deletions.push(call('deletion', { generation, askedMs: nowMs + 1, ...terms })),
    list: (...versions) => space.reads.push(listOf('primary', versions)),
    pages: (scope, ...versions) =>
      space.reads.push({ ...listOf('primary', versions), scope: { kind: 'pages', ...scope } }),
    restored: (ttlMs, ...versions) =>
      space.reads.push({ ...listOf('restored', versions), restored: { ttlMs, readMs: nowMs + 60_000 } }),
    readPolicy: (policy) => space.policyReads.push({ ...call('read'), policy }),
    purge: (...versions) =>
      journal.purges.push({ ...call('purge'), onDisks: new Map(versions.map(({ draft }) => [draft.content, 'wal'])) }),
    broken: () => broken(judge(journal, circumstances)),
    brokenOnceSettled(versions, { inConflicts = [], hasLostDisk = false } = {}) {
      const settled = {
        reads: new Map([['notes', [listOf('settled', versions)]]]),
        inConflicts: listOf('any', inConflicts).memories,
      };
      return broken(judge(journal, { ...circumstances, hasLostDisk }, settled));
    },
  };
}

const unknown = { outcome: 'unknown', reached: undefined };
const refused = { outcome: 'refused', reached: undefined };
const provisional = { reached: 'provisional' };

describe('an acknowledged memory is missing', () => {
  test.each([
    ['without any reason', () => undefined, ['nothing-lost']],
    ['after a refused forget', (run, memory) => run.forget(memory, refused), ['nothing-lost']],
    ['after a forget of unknown outcome', (run, memory) => run.forget(memory, unknown), []],
    ['after a filter for another tag', (run) => run.filter('bo'), ['nothing-lost']],
    ['after a filter for its tag', (run) => run.filter('ada'), []],
    ['after a deletion', (run) => run.deletion(0), []],
    ['before its time to live has passed', (run) => run.policy({ ttlMs: 60_000 }), ['nothing-lost']],
    ['after its time to live', (run) => run.policy({ ttlMs: 1_000 }), []],
  ])('%s', (_title, happen, broken) => {
    const run = story();
    happen(run, run.store());
    run.list();
    expect(run.broken()).toEqual(broken);
  });

  test.each([
    [64, []],
    [65, ['nothing-lost']],
  ])('as one of %i that expire late, after a failover under a ttl that is now lifted', (count, broken) => {
    const run = story([{ fromMs: 0, untilMs: Infinity }]);
    const memories = Array.from({ length: 100 }, () => run.store());
    run.policy({ ttlMs: 1_000 });
    run.policy({});
    run.list(...memories.slice(0, count));
    run.list(...memories.slice(0, 30));
    run.list();
    expect(run.broken()).toEqual(broken);
  });

  test('although it is pinned', () => {
    const run = story();
    run.store({}, { tags: ['pinned'] });
    run.policy({ ttlMs: 1_000 });
    run.list();
    expect(run.broken()).toEqual(['nothing-lost']);
  });

  test.each([{}, unknown])('although it was read after the time to live was lifted: %o', (outcome) => {
    const run = story();
    const memory = run.store();
    run.policy({ ttlMs: 1_000 }, outcome);
    run.policy({});
    run.list(memory);
    run.list();
    expect(run.broken()).toEqual(['nothing-lost']);
  });

  test('although it was stored after a repeated deletion had succeeded', () => {
    const run = story();
    run.deletion(0, unknown);
    run.deletion(0);
    run.store();
    run.list();
    expect(run.broken()).toEqual(['nothing-lost']);
  });

  test.each([
    [undefined, ['nothing-lost']],
    [30_000, []],
  ])('from a restore whose space has the time to live %s', (ttlMs, broken) => {
    const run = story();
    run.store();
    run.restored(ttlMs);
    expect(run.broken()).toEqual(broken);
  });
});

test('a provisional write may be missing until the cluster has settled, or with a lost disk, or in a conflict', () => {
  const run = story();
  const memory = run.store(provisional);
  run.list();
  expect(run.broken()).toEqual([]);
  expect(run.brokenOnceSettled([])).toEqual(['nothing-lost']);
  expect(run.brokenOnceSettled([], { hasLostDisk: true })).toEqual([]);
  expect(run.brokenOnceSettled([], { inConflicts: [memory] })).toEqual([]);
});

describe('a memory is back', () => {
  test('after a provisional forget, once the cluster has settled', () => {
    const run = story();
    const memory = run.store(provisional);
    run.forget(memory, provisional);
    run.list(memory);
    expect([run.broken(), run.brokenOnceSettled([memory])]).toEqual([[], ['stays-removed']]);
  });

  test.each([
    [true, ['stays-removed']],
    [false, []],
  ])('after a filter that has missed no node: %s', (isComplete, broken) => {
    const run = story();
    const memory = run.store(provisional);
    run.filter('ada', { isComplete });
    run.list(memory);
    expect(run.broken()).toEqual(broken);
  });

  test.each([
    [true, ['stays-removed']],
    [false, []],
  ])('after a deletion, by a retry with a key: %s', (hasKey, broken) => {
    const run = story();
    const memory = run.store({}, { hasKey });
    run.deletion(0);
    run.retry(memory);
    run.list(memory);
    expect(run.broken()).toEqual(broken);
  });

  test('by a retry without a key, after a deletion that is answered again later', () => {
    const run = story();
    const memory = run.store();
    run.deletion(0);
    run.deletion(0, { askedMs: 2_500 });
    run.retry(memory);
    run.list(memory);
    expect(run.broken()).toEqual([]);
  });
});

test('a refused memory is read', () => {
  const run = story();
  run.list(run.store(refused));
  expect(run.broken()).toEqual(['nothing-invented']);
});

test('a policy of unknown outcome may show until a later one is acknowledged', () => {
  const run = story();
  run.policy({ ack: 'all' }, unknown);
  run.readPolicy({});
  run.readPolicy({ ack: 'all' });
  expect(run.broken()).toEqual([]);
  run.policy({});
  run.readPolicy({ ack: 'all' });
  expect(run.broken()).toEqual(['policy-holds']);
});

test('a purge may leave a memory on disk until it is forgotten', () => {
  const run = story();
  const memory = run.store();
  run.purge(memory);
  run.forget(memory);
  expect(run.broken()).toEqual([]);
  run.purge(memory);
  expect(run.broken()).toEqual(['purged-is-gone']);
});

test('a list shows a corrected memory as current', () => {
  const run = story();
  const memory = run.store();
  run.list(memory, run.store({}, { metadata: { 'engram.supersedes': memory.id } }));
  expect(run.broken()).toEqual(['space-is-whole']);
});

test.each([
  [[1, 0], []],
  [[0, 1], ['space-is-whole']],
  [[2, 1, 0], ['space-is-whole']],
  [[1], ['nothing-lost']],
])('the pages of a list by tag, newest first, have the memories %j', (numbers, broken) => {
  const run = story();
  const memories = [run.store(), run.store(), run.store({}, { tags: ['bo'] })];
  run.pages({ order: 'newest', filter: { tag: 'ada' } }, ...numbers.map((number) => memories[number]));
  expect(run.broken()).toEqual(broken);
});

test.each([
  ['quorum', ['nothing-lost']],
  ['provisional', []],
])('the pages of a list by time lack a memory whose retry was acknowledged as %s', (reached, broken) => {
  const run = story();
  run.retry(run.store({ reached: 'provisional' }), { reached });
  run.pages({ order: 'oldest' });
  expect(run.broken()).toEqual(broken);
});
