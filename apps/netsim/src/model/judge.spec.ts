import { describe, expect, test } from 'vitest';
import { markNumbered } from './api.js';
import { Journal } from './journal.js';
import { judge, violationsOf } from './judge.js';
import { matches } from './space-model.js';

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
    memories: versions.map(({ id, draft }) => ({
      space: 'notes',
      id,
      content: draft.content,
      isSuperseded: false,
      whenMs: 0,
    })),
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
    put(terms = {}, key = 'city') {
      const draft = { content: markNumbered(1_000 + space.keyWrites.length), tags: ['ada'], metadata: {} };
      space.keyWrites.push(call('put', { key, draft, ...terms }));
      return { id: `:key:${space.keyWrites.length}`, content: draft.content, draft };
    },
    forgetKey: (terms) => space.keyWrites.push(call('forget-key', { key: 'city', ...terms })),
    read: (scope, versions, level = 'primary') => space.reads.push({ ...listOf(level, versions), scope }),
    readAtFollower: (scope, versions) => space.reads.push({ ...listOf('primary', versions), scope, mayBeAhead: true }),
    fellBack: (scope) => space.reads.push({ ...listOf('any', []), scope, fellBack: true }),
    wait: (ms) => (nowMs += ms),
    /** The texts of the violations. Each argument is what one replica has in the end. */
    said(...replicas) {
      const reads = replicas.map((versions, at) => ({ ...listOf('settled', versions), node: `n${at + 1}` }));
      return violationsOf(judge(journal, circumstances, { reads: new Map([['notes', reads]]), inConflicts: [] }));
    },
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

const containing = (texts) => texts.map((text) => expect.stringContaining(text));

describe('a key', () => {
  const city = { kind: 'key', key: 'city' };
  const lacks = ['has no memory after the put'];
  const stays = ['still has the put'];
  const invented = ['which nobody put there'];

  test.each([
    ['nothing', () => undefined, [], lacks],
    ['another put', (run) => run.put(), stays, lacks],
    ['a put of another key', (run) => run.put({}, 'plan'), [], lacks],
    ['a put that began as the first ended', (run) => run.put({ startMs: 2_000 }), [], lacks],
    ['a put of unknown outcome', (run) => run.put(unknown), [], lacks],
    ['such a put that a read has shown', (run) => run.read(city, [run.put(unknown)]), stays, lacks],
    ['such a put that any replica has shown', (run) => run.read(city, [run.put(unknown)], 'any'), [], lacks],
    ['such a put that a follower has shown', (run) => run.readAtFollower(city, [run.put(unknown)]), [], lacks],
    ['a forget', (run) => run.forgetKey(), stays, []],
    ['a forget of unknown outcome', (run) => run.forgetKey(unknown), [], []],
    ['a refused forget', (run) => run.forgetKey(refused), [], lacks],
    ['a forget and a put', (run) => (run.forgetKey(), run.put()), stays, lacks],
    ['a filter for its tag', (run) => run.filter('ada'), stays, []],
    ['a deletion', (run) => run.deletion(0), stays, []],
    ['its time to live', (run) => run.policy({ ttlMs: 1_000 }), ['has expired'], []],
  ])('is read with and without its first memory after %s', (_title, happen, ifShown, ifMissing) => {
    const said = [true, false].map((isShown) => {
      const run = story();
      const first = run.put();
      happen(run);
      run.read(city, isShown ? [first] : []);
      return run.said();
    });
    expect(said).toEqual([containing(ifShown), containing(ifMissing)]);
  });

  test.each([
    [{ kind: 'list' }, 'primary', lacks],
    [{ kind: 'list' }, 'any', []],
    [{ kind: 'list', lastId: 'a' }, 'primary', []],
    [{ kind: 'pages', order: 'id' }, 'primary', lacks],
    [{ kind: 'pages', order: 'oldest' }, 'primary', []],
    [{ kind: 'pages', order: 'id', filter: { tag: 'bo' } }, 'primary', []],
    [{ kind: 'key', key: 'plan' }, 'primary', []],
  ])('is missing from %j at %s', (scope, level, said) => {
    const run = story();
    run.put();
    run.read(scope, [], level);
    expect(run.said()).toEqual(containing(said));
  });

  test.each([
    [{ kind: 'list' }, 'any', ['has two memories']],
    [{ kind: 'pages', order: 'id' }, 'primary', ['has two memories']],
    [{ kind: 'pages', order: 'id' }, 'any', []],
    [{ kind: 'pages', order: 'oldest' }, 'primary', []],
  ])('comes twice in %j at %s', (scope, level, said) => {
    const run = story();
    run.read(scope, [run.put(), run.put(unknown)], level);
    expect(run.said()).toEqual(containing(said));
  });

  test('keeps a put that only a follower has shown, once the replicas are settled', () => {
    const said = [0, 1].map((kept) => {
      const run = story();
      const puts = [run.put(), run.put(unknown)];
      run.readAtFollower(city, [puts[1]]);
      return run.said([puts[kept]]);
    });
    expect(said).toEqual([containing(stays), []]);
  });

  function overlapping(run, order) {
    const puts = [run.put(), run.put(order[0] === 0 ? { endMs: Infinity, ...unknown } : { startMs: 1_000 })];
    for (const at of order) run.read(city, [puts[at]]);
  }
  function seenAtFollower(run, terms) {
    const puts = [run.put(), run.put({ startMs: 1_000, ...terms })];
    run.readAtFollower(city, [puts[1]]);
    run.read(city, [puts[0]]);
  }
  const rivals = (run, expected, outcome) => [run.put({ expected }), run.put({ expected, startMs: 3_000, ...outcome })];
  test.each([
    ['shows a refused put', (run) => run.read(city, [run.put(refused)]), invented],
    ['shows the put of another key', (run) => run.read(city, [run.put({}, 'plan')]), invented],
    ['shows a later put', (run) => run.read(city, [run.put({ startMs: 4_001, endMs: 5_000 })]), invented],
    ['shows a simultaneous put', (run) => run.read(city, [run.put({ startMs: 4_000, endMs: 5_000 })]), []],
    ['shows overlapping puts in one order', (run) => overlapping(run, [0, 0, 1, 1]), []],
    ['goes back to one of two overlapping puts', (run) => overlapping(run, [1, 0]), stays],
    ['goes back from an acknowledged put at a follower', (run) => seenAtFollower(run, {}), stays],
    ['has a waiting put only at a follower', (run) => seenAtFollower(run, { endMs: 60_000 }), []],
    ['is written without a quorum', (run) => run.put(provisional), ['was written as provisional']],
    ['is created once', (run) => run.put({ expected: null }), []],
    ['is created twice', (run) => (run.put(), run.put({ expected: null })), lacks],
    ['takes a put that expects a replaced one', (run) => run.put({ expected: [run.put(), run.put()][0] }), stays],
    ['takes one of two rivals', (run) => rivals(run, run.put(), refused), []],
    ['takes both rivals', (run) => rivals(run, run.put(), {}), ['took two puts that expected']],
    ['keeps its memory in a purge', (run) => (run.put(), run.purge(run.put())), []],
    ['keeps a replaced memory in a purge', (run) => run.purge(run.put(), run.put()), ['in wal after a purge']],
    ['is missing from a restore', (run) => (run.put(), run.restored(undefined)), lacks],
    ['has expired in a restore', (run) => (run.put(), run.restored(30_000)), []],
  ])('%s', (_title, happen, said) => {
    const run = story();
    happen(run);
    expect(run.said()).toEqual(containing(said));
  });
});

describe('a memory', () => {
  const expiring = (ms) => ({ metadata: { 'engram.expires_at': new Date(ms).toISOString() } });
  const vectors = (run, terms) => run.list(run.store({}, { embedding: [1] }), run.store(terms, { embedding: [1, 2] }));
  const quoting = (run, id, remove) => {
    const fact = run.store();
    const exchange = run.store({}, { id, tags: [], metadata: { engram_stated: [fact.id] } });
    remove(fact);
    run.list(exchange);
  };
  const [lost, back, mixed] = [['does not exist'], ['is back'], ['vectors of 1 and 2 dimensions']];

  test.each([
    ['is on two disks at quorum', (run) => run.store({ disks: 2 }), []],
    ['is on one disk at quorum', (run) => run.store({ disks: 1 }), ['is on 1 disks']],
    ['is on one disk at local', (run) => run.store({ disks: 1, reached: 'local' }), []],
    ['gets another id from a retry', (run) => run.retry(run.store(), { id: 'twin' }), ['was stored as twin too']],
    ['is read under another id', (run) => run.list({ ...run.store(unknown), id: 'twin' }), ['it has another id']],
    ['is missing from its page', (run) => run.read({ kind: 'list', lastId: run.store().id }, []), lost],
    ['is missing from an earlier page', (run) => (run.store(), run.read({ kind: 'list', lastId: 'a' }, [])), []],
    ['is not recalled by its word', (run) => run.read({ kind: 'recall', word: run.store().draft.content }, []), lost],
    ['is not recalled by another word', (run) => (run.store(), run.read({ kind: 'recall', word: 'tea' }, [])), []],
    ['is missing when it expires', (run) => (run.store({}, expiring(4_000)), run.list()), []],
    ['is missing just before it expires', (run) => (run.store({}, expiring(4_001)), run.list()), lost],
    ['has another dimension, written provisionally', (run) => vectors(run, provisional), mixed],
    ['has another dimension after a deletion', (run) => (run.deletion(0), vectors(run, {})), mixed],
    ['has the dimension from before a missed deletion', (run) => (run.deletion(0), vectors(run, provisional)), []],
    ['of a chat outlasts the forget of its fact', (run) => quoting(run, 'turn.m1', run.forget), back],
    ['of a chat outlasts a filter for its fact', (run) => quoting(run, 'turn.m1', () => run.filter('ada')), back],
    ['of no chat outlasts a fact that it names', (run) => quoting(run, 'm1', run.forget), []],
  ])('%s', (_title, happen, said) => {
    const run = story();
    happen(run);
    expect(run.said()).toEqual(containing(said));
  });

  test('of unknown outcome must end up on all replicas or on none', () => {
    const run = story();
    const memory = run.store(unknown);
    expect(run.said([memory], [])).toEqual(['6.000 s: n1 has notes/m0 "zqbbbbbbx", and n2 has not']);
    expect(run.said([], [memory])).toEqual(['10.000 s: n2 has notes/m0 "zqbbbbbbx", and n1 has not']);
    expect([run.said([], []), run.said([memory], [memory])]).toEqual([[], []]);
  });

  test.each([
    ['just before its time', (run) => run.list(run.store({}, expiring(3_001))), []],
    ['at its time', (run) => run.list(run.store({}, expiring(3_000))), ['has expired']],
    [
      'at its time by any replica',
      (run) => run.read({ kind: 'list' }, [run.store({}, expiring(0))], 'any'),
      ['has expired'],
    ],
    ['after its time, if it is pinned', (run) => run.list(run.store({}, { ...expiring(0), tags: ['pinned'] })), []],
    ['after its time to live', (run) => (run.policy({ ttlMs: 1_000 }), run.list(run.store())), ['has expired']],
    ['within its time to live', (run) => (run.policy({ ttlMs: 9_000 }), run.list(run.store())), []],
    [
      'after a time to live that may not be set',
      (run) => (run.policy({ ttlMs: 1_000 }, unknown), run.list(run.store())),
      [],
    ],
  ])('is shown %s', (_title, happen, said) => {
    const run = story();
    happen(run);
    expect(run.said()).toEqual(containing(said));
  });
});

test.each([
  [{ eq: '2' }, [2]],
  [{ ne: '2' }, [undefined, 1, 3]],
  [{ in: ['1', '3'] }, [1, 3]],
  [{ nin: ['1', '3'] }, [undefined, 2]],
  [{ gt: 2 }, [3]],
  [{ gte: 2 }, [2, 3]],
  [{ lt: 2 }, [1]],
  [{ lte: 2 }, [1, 2]],
])('the condition %j matches the ranks %j', (condition, ranks) => {
  const meets = (rank) => matches({ draft: { metadata: { rank } } }, { match: { rank: condition } });
  expect([undefined, 1, 2, 3].filter(meets)).toEqual(ranks);
});

test.each([
  [{ kind: 'list' }, {}, ['reads-are-current']],
  [{ kind: 'key', key: 'city' }, {}, ['reads-are-current']],
  [{ kind: 'recall', word: 'tea' }, {}, []],
  [{ kind: 'list' }, { partitionPolicy: 'available' }, []],
])('a partial response to a default read of %j, under the policy %j, breaks %j', (scope, policy, broken) => {
  const run = story();
  run.policy(policy);
  run.fellBack(scope);
  expect(run.broken()).toEqual(broken);
});
