import { ManualClock, parseMemoryId } from '@engram/kernel';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { memoryWith, someSpace } from '../../../test/memory-fixtures.js';
import { watched } from '../../../test/watched-threads.js';
import { MemoryTable } from '../../core/table/memory-table.js';
import { poolLimits, tickMs } from '../../core/pool/recall-pool.js';
import { simulatedDatabase, SimulatedTables } from '../../testing/simulated-database.js';
import { simulatedThreads } from '../../testing/simulated-threads.js';
import { openMemoryStore } from '../memory-store.js';
import type { Operation } from '../records/operation.js';
import type { RecallThreads } from './pooled-recalls.js';
import type { MemoryStore, StoreRecall } from '../store-contract.js';
import { stored, many, recalled } from '../../../test/pooled-recalls-fixtures.js';

const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
function logged(store: MemoryStore, operations: readonly Operation[]): void {
  for (const operation of operations) {
    const lsn = store.applied.lsn + 1;
    store.apply([{ lsn, hlc: 1n, partition: 0, epoch: 1, seq: lsn, operation }]);
  }
}
const idsOf = ({ hits }: StoreRecall): string[] => hits.map(({ id }) => id);

describe('in virtual time', () => {
  async function opened(choices: Partial<RecallThreads> = {}, fates: (number | 'dies' | 'hangs')[] = [], ram?) {
    const clock = new ManualClock();
    const threads = simulatedThreads({ clock, count: 1, nextMs: () => fates.shift() ?? 1 });
    const { seen, recallThreads } = watched({ ...threads, ...choices });
    const database = simulatedDatabase(new SimulatedTables(), { clock });
    const store = await openMemoryStore({ directory: '/store', clock, database, recallThreads, ram });
    store.merge(many(40));
    const until = async <Result>(promise: Promise<Result>, stepMs = 1): Promise<Result> => {
      let isDone = false;
      const done = (): boolean => (isDone = true);
      promise.then(done, done);
      // oxlint-disable-next-line no-unmodified-loop-condition -- the promise sets it
      for (await settled(); !isDone; await settled()) clock.advance(stepMs);
      return promise;
    };
    return { clock, seen, store, until };
  }

  async function withThread(...choices: Parameters<typeof opened>) {
    const world = await opened(...choices);
    await Promise.all([1, 2].map(() => recalled(world.store, { text: 'tea' })));
    world.clock.advance(1);
    expect([world.seen.ready, world.seen.jobs]).toEqual([1, 0]);
    return world;
  }

  test.each([
    ['a thread', 1, 1, {}],
    ['no threads', 0, 0, {}],
    ['too little RAM for a thread', 0, 1, { limitBytes: 2 ** 27 }],
    ['a shortage of RAM', 0, 1, { shortage: 'RAM is short' }],
  ])('with %s, a growing space moves into shared memory %i times', async (_, times, count, ram) => {
    const { store } = await opened({ count, memoriesMin: 100 }, [], {
      limitBytes: 2 ** 32,
      isFull: false,
      grown() {},
      ...ram,
    });
    const sizes = [];
    const { shared } = MemoryTable.prototype;
    const spy = vi.spyOn(MemoryTable.prototype, 'shared').mockImplementation(function () {
      sizes.push(this.size);
      return shared.call(this);
    });
    onTestFinished(() => spy.mockRestore());
    logged(store, many(100, 40));
    expect(sizes).toEqual(Array(times).fill(100));
    const { hits } = store.recall([someSpace], { text: 'note 120' }, { limit: 1 });
    expect(hits[0].id).toBe('m120');
  });

  test('a small space starts no thread', async () => {
    const { seen, store } = await opened({ memoriesMin: 41 });
    await Promise.all([1, 2, 3].map(() => recalled(store, { text: 'tea' })));
    expect(seen.started).toBe(0);
  });

  test('a lone recall stays on the main thread, and one beside it does not', async () => {
    const { seen, store, until } = await withThread({ sharesWork: true });
    await recalled(store, { text: 'tea' });
    expect(seen.jobs).toBe(0);
    await until(recalled(store, { text: 'tea' }));
    expect(seen.jobs).toBe(1);
  });

  test('soon after recalls overlapped, the first of a turn goes to a thread too', async () => {
    const { clock, seen, store, until } = await withThread({ sharesWork: true });
    await until(Promise.all([1, 2, 3].map(() => recalled(store, { text: 'tea' }))));
    expect(seen.jobs).toBe(2);
    await until(recalled(store, { text: 'tea' }));
    expect(seen.jobs).toBe(3);
    clock.advance(1_000);
    await until(recalled(store, { text: 'tea' }));
    expect(seen.jobs).toBe(3);
  });

  test('a client that stores a little between its recalls starts no thread', async () => {
    const { clock, seen, store } = await opened({ sharesWork: true });
    for (let n = 0; n < 4; n++, clock.advance(1_000)) {
      logged(store, many(5, 100 + 5 * n));
      await recalled(store, { text: 'tea' });
    }
    expect(seen.started).toBe(0);
  });

  test('the main thread helps busy threads, unless it has writes', async () => {
    const { seen, store, until } = await withThread({ sharesWork: true });
    const burst = () => until(Promise.all(Array.from({ length: 10 }, () => recalled(store, { text: 'tea' }))));
    await burst();
    expect(seen.jobs).toBe(poolLimits.jobsBeforeHelp);
    logged(store, many(2, 100));
    await burst();
    expect(seen.jobs).toBe(poolLimits.jobsBeforeHelp + 10);
  });

  test('a recall sees the writes before it, while an earlier one holds them up', async () => {
    const { seen, store, until } = await withThread();
    const earlier = recalled(store, { text: 'topic3 zebra' }, { limit: 100 });
    store.merge([stored(500, 'a zebra'), { kind: 'forget', space: someSpace, id: parseMemoryId('m3'), atMs: 1 }]);
    const later = recalled(store, { text: 'topic3 zebra' }, { limit: 100 });
    expect([seen.jobs, store.space(someSpace)?.memories]).toEqual([1, 40]);

    const [before, after] = (await until(Promise.all([earlier, later]))).map(idsOf);
    expect([before!.includes('m500'), after![0], seen.answers]).toEqual([false, 'm500', 2]);
    expect([before!.includes('m3'), after!.includes('m3')]).toEqual([true, false]);
  });

  test('too many changes do not wait, and the recall before them is answered all the same @slow', async () => {
    const { seen, store, until } = await withThread();
    const metadata = { notes: 'x'.repeat(2 ** 20) };
    const asked = recalled(store, { text: 'topic3' });
    store.merge(
      Array.from({ length: 17 }, (_, n) => ({ kind: 'store', memory: memoryWith(`long${n}`, 'topic3', { metadata }) })),
    );
    expect(await until(asked)).toEqual(store.recall([someSpace], { text: 'topic3' }, { limit: 5 }));
    expect([seen.jobs, seen.answers]).toEqual([1, 0]);
  });

  test.each([
    ['dies', 'simulated death'],
    ['hangs', 'it did not answer'],
  ] as const)('a thread that %s loses no recall, and is replaced', async (fate, failure) => {
    const { seen, store, until } = await withThread({}, [1, fate]);
    const answers = await until(Promise.all([1, 2, 3].map(() => recalled(store, { text: 'topic3' }))), 50);
    for (const answer of answers) expect(answer).toEqual(store.recall([someSpace], { text: 'topic3' }, { limit: 5 }));
    await recalled(store, { text: 'tea' });
    expect([seen.failures, seen.started, seen.running.size]).toEqual([[failure], 2, 1]);
  });

  test('the first vector interrupts a thread, and a cue with a vector waits for the writes before it', async () => {
    const { seen, store, until } = await withThread();
    const embedded = (id: string, ...vector: number[]): Operation => ({
      kind: 'store',
      memory: memoryWith(id, 'zebra', { embedding: Float32Array.from(vector) }),
    });
    const interrupted = recalled(store, { text: 'zebra' });
    store.merge([embedded('east', 1, 0)]);
    expect([idsOf(await until(interrupted))[0], seen.answers, seen.running.size]).toEqual(['east', 0, 1]);

    const earlier = recalled(store, { text: 'zebra' });
    store.merge([embedded('north', 0, 1)]);
    const [, later] = await until(Promise.all([earlier, recalled(store, { embedding: Float32Array.of(0, 1) })]));
    expect([idsOf(later)[0], seen.jobs, seen.answers]).toEqual(['north', 2, 1]);
  });

  test('a thread that hangs in its start is ended with the store', async () => {
    const { seen, store, until } = await opened({}, ['hangs']);
    await recalled(store, { text: 'tea' });
    await until(store.close());
    expect([seen.started, seen.ready, seen.running.size]).toEqual([1, 0, 0]);
  });

  test('a thread that cannot start is not tried again for each recall', async () => {
    const { clock, seen, store } = await opened({}, ['dies']);
    for (let n = 0; n < 5; n++, clock.advance(100)) await recalled(store, { text: 'tea' });
    expect([seen.started, seen.failures.length]).toEqual([1, 1]);
  });

  test('a space is missed if the time is up before its turn, and the queue is bounded', async () => {
    const { store, until } = await withThread();
    const { jobsOfThreadMax, waitingMax } = poolLimits;
    let inTime = true;
    const count = jobsOfThreadMax + waitingMax + 3;
    const asked = Array.from({ length: count }, () => recalled(store, { text: 'topic3' }, undefined, () => inTime));
    inTime = false;
    const answers = await until(Promise.all(asked));
    expect(answers.filter(({ missed }) => missed.length > 0)).toHaveLength(waitingMax);
    expect(answers.filter(({ hits }) => hits.length === 5)).toHaveLength(jobsOfThreadMax + 3);
  });

  test('a dropped index ends the threads, and its recall says that it was missed', async () => {
    const { seen, store, until } = await withThread();
    const asked = recalled(store, { text: 'tea' });
    store.indexes!.drop(Infinity);
    expect([seen.running.size, (await until(asked)).missed]).toEqual([0, [someSpace]]);
  });

  test('a deleted space ends the threads, and nothing of it is recalled', async () => {
    const { seen, store, until } = await withThread();
    const asked = recalled(store, { text: 'tea' });
    store.merge([{ kind: 'delete-space', space: someSpace, generation: 1, atMs: 1 }]);
    expect([seen.running.size, await until(asked)]).toMatchObject([0, { hits: [], missed: [] }]);
  });

  test('a purge ends the threads', async () => {
    const { seen, store, until } = await withThread();
    await until(store.purge!.run());
    expect(seen.running.size).toBe(0);
  });

  test('idle threads end, and leave no timer', async () => {
    const { clock, seen, store, until } = await withThread();
    await until(store.flush());
    clock.advance((poolLimits.idleTicksMax + 1) * tickMs);
    expect([seen.running.size, clock.pending]).toEqual([0, 0]);
  });

  test('closing refuses the recalls in flight', async () => {
    const { seen, store, until } = await withThread();
    const refusal = recalled(store, { text: 'tea' }).catch((error: unknown) => error);
    await until(store.close());
    expect([await refusal, seen.running.size]).toMatchObject([{ code: 'shutting_down' }, 0]);
  });
});
