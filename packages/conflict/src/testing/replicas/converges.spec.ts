import { setImmediate } from 'node:timers/promises';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { cases } from '../../../../../tools/testing/test-tier.js';
import { converges } from '../index.js';

const verdictOn = (type, options = {}): Promise<string> =>
  converges(type, { seed: 1, runs: 60, ...options }).then(
    () => 'passes',
    ({ message }) => message,
  );
const sum = (numbers: number[]): number => numbers.reduce((total, one) => total + one, 0);

const counter = {
  create: () => ({}),
  read: (counts) => sum(Object.values(counts)),
  operations: fc.integer({ min: 1, max: 9 }),
  apply: (counts, by, actor) => void (counts[actor] = (counts[actor] ?? 0) + by),
  send: (counts) => JSON.stringify(counts),
  receive(counts, json) {
    for (const [actor, count] of Object.entries(JSON.parse(json))) counts[actor] = Math.max(counts[actor] ?? 0, count);
  },
};
const stored = { ...counter, save: (counts) => JSON.stringify(counts), load: (json) => JSON.parse(json) };
const list = {
  create: () => [],
  read: (items) => items,
  operations: fc.nat(),
  apply: (items, item) => items.includes(item) || items.push(item),
  send: (items) => [...items],
  receive: (items, theirs) => items.push(...theirs.filter((item) => !items.includes(item))),
};

test('a failure is shrunk to a story, with the first difference and its likely cure @slow', async () => {
  const verdict = await verdictOn(list);
  expect(verdict).toMatchInlineSnapshot(`
    "Replicas diverge: with the same changes, replica-1 reads [ 0, 1 ] and replica-2 reads [ 1, 0 ].
    They first differ at [0]: 0 and 1.
    Both have the same items there. If their order means nothing, sort them or pass equals.
      All replicas start with []
      replica-1 applies 0 and reads [ 0 ]
      replica-2 applies 1 and reads [ 1 ]
      replica-2 sends m1 to replica-1
      replica-1 receives m1 and reads [ 0, 1 ]
      replica-1 sends m2 to replica-2
      replica-2 receives m2 and reads [ 1, 0 ]
    Repeat with { seed: 1 }."
  `);
  expect(await verdictOn(list)).toBe(verdict);
  expect(await verdictOn(list, { equals: (a, b) => a.toSorted().join() === b.toSorted().join() })).toBe('passes');
});

test('the printed seed repeats a failure that was found without one @slow', async () => {
  const verdict = await verdictOn(list, { seed: undefined });
  expect(await verdictOn(list, { seed: Number(/seed: (-?\d+)/.exec(verdict)![1]) })).toBe(verdict);
});

test('each function may be async', async () => {
  const functions = {
    ...stored,
    operations: () => counter.operations,
    sendChange: counter.send,
    succeeded: (after, by, before) => after === before + by,
    expect: (value, all) => value === sum(all),
  };
  const slow = Object.fromEntries(
    Object.entries(functions).map(([name, run]) => [name, (...args) => setImmediate().then(() => run(...args))]),
  );
  expect(await verdictOn(slow, { runs: cases(60) })).toBe('passes');
  expect(await verdictOn({ ...slow, expect: async () => false })).toMatch(/^The result is not as expected/);
});

test('an operation fits the present value, also while a failure is shrunk', async () => {
  const misfits = [];
  const verdict = await verdictOn({
    ...counter,
    operations: (value) => fc.integer({ min: value + 1, max: value + 3 }).map((target) => ({ target })),
    apply(counts, { target }, actor) {
      const by = target - counter.read(counts);
      if (by < 1 || by > 3) misfits.push(by);
      counter.apply(counts, by, actor);
    },
    expect: (value) => value < 12,
  });
  expect(verdict).toContain('the value is 12.');
  expect(misfits).toEqual([]);
});

describe('the network does all that its rules allow, and nothing else:', () => {
  const rules = [
    [{}, ['before its cause', 'overtaking', 'repeat']],
    [{ order: 'fifo' }, ['before its cause', 'repeat']],
    [{ order: 'causal' }, ['repeat']],
    [{ delivery: 'exactly-once' }, ['before its cause', 'overtaking']],
    [{ order: 'causal', delivery: 'exactly-once' }, []],
  ];
  describe.each([
    ['operations', {}],
    ['operations and states', { send: (ids) => ({ all: [...ids] }) }],
  ])('%s', (_name, more) => {
    test.each(rules)(`%j${'send' in more ? ' @slow' : ''}`, async (rule, expected) => {
      const seen = new Set();
      const verdict = await verdictOn(
        {
          create: () => new Set(),
          read: (ids) => ids,
          operations: fc.constant('add'),
          apply(ids, _add, actor) {
            const change = { actor, id: `${actor} ${ids.size}`, past: [...ids] };
            ids.add(change.id);
            return change;
          },
          sendChange: (_ids, change) => change,
          receive(ids, { actor, id, past = [], all = [id] }) {
            if (ids.has(id)) seen.add('repeat');
            for (const cause of past)
              if (!ids.has(cause)) seen.add(cause.startsWith(actor) ? 'overtaking' : 'before its cause');
            for (const one of all) ids.add(one);
          },
          expect: (ids, all) => ids.size === all.length,
          ...more,
          ...rule,
        },
        { runs: cases(60) },
      );
      expect([verdict, [...seen].sort()]).toEqual(['passes', expected]);
    });
  });
});

const byMaximum = {
  ...counter,
  apply: (counts, by) => counter.apply(counts, by, 'all'),
};
let ids = 0;

test.each([
  ['a right counter that restarts', stored, /^passes/],
  ['a counter that merges by maximum', byMaximum, /^passes/],
  ['the same with an expectation', { ...byMaximum, expect: (value, all) => value === sum(all) }, /the value is 1\./],
  [
    'an expectation that asserts',
    { ...byMaximum, expect: (value, all) => expect(value).toBe(sum(all)) },
    /^expect has thrown: expected 1 to be 2/,
  ],
  [
    'a restart that forgets',
    { ...stored, load: () => ({}) },
    /^A replica changes.*(\n.*){3} restarts and reads 0\nRepeat/,
  ],
  [
    'a late message that overwrites newer counts',
    { ...counter, receive: (counts, json) => Object.assign(counts, JSON.parse(json)) },
    /^(A replica changes|Replicas diverge)/,
  ],
  [
    'an error',
    { ...counter, receive: () => Promise.reject(new Error('full')) },
    /^receive has thrown: full\n[^]*receives m1\nRepeat/,
  ],
  [
    'an expectation that needs an operation',
    { ...byMaximum, expect: (value, all) => value === all.reduce((a, b) => a + b) },
    /the value is 1\./,
  ],
  ['a change that is not sent', { ...counter, sendChange() {} }, /has no change to send and reads 1/],
  [
    'a message that is the replica itself',
    { ...list, read: (items) => new Set(items), send: (items) => items },
    /m\d has changed since it was sent/,
  ],
  ['an apply that returns a new state', { ...counter, apply: (counts, by) => ({ ...counts, by }) }, /checked nothing/],
  ['a read that returns nothing', { ...counter, read() {} }, /checked nothing/],
  ['fc.pre for all operations', { ...counter, apply: () => fc.pre(false) }, /checked nothing/],
  [
    'fc.pre for some',
    {
      ...counter,
      apply: (counts, by, actor) => (fc.pre(by > 4), counter.apply(counts, by, actor)),
      expect: (value, all) => value === sum(all),
    },
    /^passes/,
  ],
  ['ids of its own', { ...list, apply: (items) => items.push(++ids) }, /The seed may not be enough/],
  [
    'a clock',
    { ...list, apply: (items, _item, actor) => items.push(actor + Date.now()) },
    /The seed may not be enough/,
  ],
  [
    'long texts',
    { ...list, operations: fc.nat(3), read: (items) => 'x'.repeat(5_000) + items.join() },
    /^(?=[^]{0,2000}$).*\nThey first differ at \.slice\(5000\)/,
  ],
  [
    'bytes',
    { ...list, operations: fc.nat(3), read: (items) => Buffer.from(items.join()) },
    /They first differ at \[0][^]*\n {2}replica-\d sends m1 to (replica-\d)\n[^]*\1 receives m1 and reads [^]*\nRepeat with { seed: 1 }\.$/,
  ],
])('the verdict on %s', async (_name, type, expected) => {
  // A failure ends the search early, but these verdicts take every run.
  const runs = /passes|checked nothing/.test(expected.source) ? cases(60) : 60;
  expect(await verdictOn(type, { runs })).toMatch(expected);
});

test('a sequence number that a restart resets is found on each seed @slow', async () => {
  const bag = {
    create: () => ({ next: 0, items: {} }),
    read: ({ items }) => new Set(Object.values(items)),
    operations: fc.constantFrom('tea', 'milk'),
    apply: (replica, item, actor) => (replica.items[actor + replica.next++] = item),
    send: ({ items }) => ({ ...items }),
    receive: ({ items }, theirs) => Object.assign(items, theirs),
    save: ({ items }) => items,
    load: (items) => ({ next: 0, items }),
  };
  for (let seed = 1; seed <= 5; seed++) expect(await verdictOn(bag, { seed })).toContain('restarts');
});

class View {
  #counts;
  constructor(counts) {
    this.#counts = counts;
  }
  get total() {
    return counter.read(this.#counts);
  }
}

test.each([
  [{}, { order: 'causal' }, 'order belongs in the first argument'],
  [{}, { equals() {} }, 'equals must return false or throw'],
  [{ read: (counts) => new View(counts) }, { equals: (a, b) => a.total === b.total }, 'read returns an instance'],
])('the slip in %o with the options %o is named', async (change, options, message) => {
  expect(await verdictOn({ ...counter, ...change }, options)).toContain(message);
});

class Secret {
  #count = 0;
  next = () => ++this.#count;
}
const shared = {};

test.each([
  [{ read: undefined }, 'read must be a function'],
  [{ send: undefined }, 'send or sendChange must be given'],
  [{ save: String }, 'load must be a function'],
  [{ recieve() {} }, 'recieve'],
  [{ read: () => ({ tags: new Set().values }) }, 'the result of the function at .tags'],
  [{ seed: 1 }, 'seed belongs in the second argument'],
  [{ read: () => ({ tags: Promise.resolve([]) }) }, 'the Promise at .tags'],
  [{ read: () => ({ tags: new Set().values() }) }, 'the Set Iterator at .tags'],
  [
    {
      *read() {
        yield 1;
      },
    },
    'the contents of the Generator',
  ],
  [{ replies: 'yes' }, 'replies must be true or false'],
  [{ replicaCount: 1 }, 'replicaCount must be a whole number from 2 to 16'],
  [{ order: 'total' }, 'must be one of any, fifo, causal'],
  [{ operations: () => [1] }, 'must be an arbitrary'],
  [{ create: () => shared }, 'must return a new replica'],
  [{ read: () => ({ cart: new Secret() }) }, 'cannot see the private fields of Secret at .cart'],
  [{ expect: (_value, all) => sum(all) }, 'must return true, false or nothing'],
])('%o is refused', async (change, message) => {
  await expect(converges({ ...counter, ...change })).rejects.toMatchObject({
    code: 'invalid_options',
    message: expect.stringContaining(message),
  });
});

test('a signal ends the check while a replica does not respond, and one that does not abort changes nothing', async () => {
  const controller = new AbortController();
  const { signal } = controller;
  expect(await verdictOn(counter, { signal, runs: 5 })).toBe('passes');
  const receive = () => new Promise(() => controller.abort(new Error('enough')));
  expect(await verdictOn({ ...counter, receive }, { signal })).toBe('enough');
  expect(await verdictOn(counter, { signal })).toBe('enough');
});
