import { parseSpaceId } from '@engram/kernel';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { cases } from '../../../../../tools/testing/test-tier.js';
import { longText } from '../../../test/long-texts.js';
import { indexOf } from '../../../test/memory-fixtures.js';
import { recalled } from '../../../test/pooled-recalls-fixtures.js';
import { apply, put, range, space, stored } from '../../../test/segment-fixtures.js';
import { copyOfDisk, threadedStore } from '../../../test/threaded-store.js';
import type { Cue } from '../../core/cue.js';
import { noThreads } from './pooled-recalls.js';

const spaces = [space, parseSpaceId('work')];
const words = 'tea coffee dog puppy ferry harbour kubernetes kuberentes the who?'.split(' ');
const options = { limit: 12, explain: true };

const text = fc.array(fc.constantFrom(...words), { minLength: 1, maxLength: 4 }).map((list) => list.join(' '));
const own = fc.constantFrom(space, ...spaces);
const count = fc.constantFrom(1, 1, 3, 25);
const byFields = [{ metadata: { user: 'u1' } }, { match: { rank: { gte: 3 } } }];
const cue = fc.oneof<fc.Arbitrary<Cue>[]>(
  fc.record({ text }),
  fc.tuple(text, fc.constantFrom({ tags: ['t1'] }, ...byFields)).map(([asked, filter]) => ({ text: asked, ...filter })),
  fc.nat(200).map((number) => ({ text: `unique${number}` })),
);
const stepOf = (kind: string, weight: number, fields = {}) => ({
  weight,
  arbitrary: fc.record({ kind: fc.constant(kind), space: own, ...fields }),
});
const step = fc.oneof(
  stepOf('store', 5, { text, count }),
  stepOf('put', 6, { text, count, from: fc.nat(20) }),
  stepOf('forget', 4, { count, from: fc.nat(50) }),
  stepOf('long', 1, { text, isKey: fc.boolean() }),
  stepOf('recall', 6, { cue }),
  stepOf('recall-at-once', 2, { cue }),
  stepOf('list', 3, { filter: fc.constantFrom({ tag: 't1' }, ...byFields), order: fc.constantFrom('id', 'newest') }),
  stepOf('wait', 9, { ms: fc.constantFrom(0, 1, 1, 1, 2, 5, 60, 3_000, 31_000) }),
  stepOf('purge', 1),
  stepOf('restart', 1, { isClean: fc.boolean() }),
);
const story = fc.noBias(fc.array(step, { minLength: 40, maxLength: 70 }));
const fates = fc.array(
  fc.oneof(
    { weight: 25, arbitrary: fc.integer({ min: 1, max: 3 }) },
    { weight: 1, arbitrary: fc.constantFrom('dies', 'hangs') },
  ),
  { minLength: 20, maxLength: 40 },
);

const scoresOf = ({ hits }) => hits.map(({ id, score, confidence }) => [id, score, confidence]);

function inTurn(list) {
  let turn = 0;
  return () => list[turn++ % list.length];
}

/** A store with threads, and one without that gets the same operations. */
async function beside(threadFates) {
  const problems = [];
  const storeOptions = { segmentFromMemories: 20, onSegmentProblem: (_, reason) => problems.push(reason) };
  const { store: model } = await threadedStore({}, { recallThreads: noThreads });
  const worlds = [await threadedStore(threadFates, storeOptions)];
  /** The recalls that have no answer yet, with the results of the model since their call. */
  const open = new Set();
  const pending = [];
  let number = 0;

  const now = () => worlds.at(-1);
  const all = (name) => model.list(name, { limit: 1_000 }).memories;
  const fieldsIn = (name) => ({
    space: name,
    tags: [`t${number % 3}`],
    metadata: { user: `u${number % 4}`, rank: number % 7 },
  });
  const storing = (name, content) => stored(++number, `${content} unique${number}`, fieldsIn(name));
  const putting = (name, key, content) => put(key, ++number, `${content} unique${number}`, fieldsIn(name));
  const write = (operations) => {
    for (const store of [now().store, model]) apply(store, operations);
    for (const { name, asked, allowed } of open) allowed.push(model.recall([name], asked, options));
  };
  const settle = () => now().until(Promise.all(pending.splice(0)));
  const later = (work) => {
    pending.push(work);
    work.catch(() => undefined);
  };

  const expectFreshRanking = () => {
    const asked = [{ text: words.join(' ') }, { limit: 1_000 }];
    for (const name of spaces)
      expect(scoresOf(now().store.recall([name], ...asked))).toEqual(scoresOf(indexOf(all(name)).recall(...asked)));
  };

  const steps = {
    store: (next) => write(range(0, next.count).map(() => storing(next.space, next.text))),
    put: (next) => write(range(0, next.count).map((at) => putting(next.space, (next.from + at) % 20, next.text))),
    forget(next) {
      const gone = all(next.space).slice(next.from, next.from + next.count);
      write(gone.map(({ id }) => ({ kind: 'forget', space: next.space, id, atMs: 1 })));
    },
    long(next) {
      const content = `${next.text} ${longText('identifiers', 9_000, number)}`;
      write([next.isKey ? putting(next.space, 0, content) : storing(next.space, content)]);
    },
    recall({ space: name, cue: asked }) {
      const recall = { name, asked, allowed: [model.recall([name], asked, options)] };
      open.add(recall);
      const answer = recalled(now().store, asked, options, () => true, name);
      later(answer.then((found) => open.delete(recall) && expect(recall.allowed).toContainEqual(found)));
    },
    'recall-at-once': ({ space: name, cue: asked }) =>
      expect(now().store.recall([name], asked, options)).toEqual(model.recall([name], asked, options)),
    list({ space: name, filter, order }) {
      const idsIn = (store) => store.list(name, { ...filter, order, limit: 1_000 }).memories.map(({ id }) => id);
      expect(idsIn(now().store)).toEqual(idsIn(model));
    },
    wait: ({ ms }) => now().pass(ms),
    purge: () => later(now().store.purge.run()),
    async restart({ isClean }) {
      await settle();
      expectFreshRanking();
      const { store, tables, until } = now();
      await until(isClean ? store.close() : store.flush());
      worlds.push(await threadedStore(threadFates, storeOptions, copyOfDisk(tables)));
    },
  };
  return { steps, settle, expectFreshRanking, now, worlds, problems };
}

test('under any writes, restarts and failures of threads, results are those of a store without threads and of a new index', async () => {
  const sum = { jobs: 0, answers: 0, failures: 0 };
  await fc.assert(
    fc.property(story, fates, fates, async (list, ofRecalls, ofIndexer) => {
      const { steps, settle, expectFreshRanking, now, worlds, problems } = await beside({
        nextMs: inTurn(ofRecalls),
        nextIndexMs: inTurn(ofIndexer),
      });
      for (const name of spaces) steps.store({ space: name, count: 40, text: 'tea ferry' });
      // The threads start.
      steps.recall({ space, cue: { text: 'tea' } });
      await steps.wait({ ms: 60 });
      for (const next of list) {
        // Without a pause in between, as the requests of one turn.
        const waiting = steps[next.kind](next);
        if (waiting instanceof Promise) await waiting;
      }
      await settle();
      expectFreshRanking();

      await now().until(now().store.close());
      expect([now().seen.running.size, now().indexer.running.size]).toEqual([0, 0]);
      expect(problems.filter((reason) => !reason.includes('lost with a thread'))).toEqual([]);
      for (const { seen, indexer } of worlds) {
        expect(seen.failures.filter((reason) => !/simulated death|did not (answer|start)/.test(reason))).toEqual([]);
        sum.jobs += indexer.jobs.length;
        sum.answers += seen.answers;
        sum.failures += seen.failures.length;
      }
    }),
    { numRuns: cases(100), endOnFailure: true },
  );
  expect(Math.min(sum.jobs / 5, sum.answers)).toBeGreaterThan(cases(100));
  expect(sum.failures).toBeGreaterThan(0);
});
