import { expect, test, vi } from 'vitest';
import { memoryWith, someSpace as space } from '../../../test/memory-fixtures.js';
import { GuardedTable } from '../table/guarded-table.js';
import { MemoryTable } from '../table/memory-table.js';
import { poolLimits, RecallPool } from './recall-pool.js';

/** A pool whose first thread is starting. The test plays the threads. */
function starting() {
  const [threads, failures] = [[], []];
  const table = new GuardedTable(new MemoryTable());
  table.add(memoryWith('m1', 'tea'));
  const pool = new RecallPool({
    threadsMax: 2,
    start(events) {
      threads.push({ ...events, send: vi.fn(), interrupt: vi.fn(), end: vi.fn(), hasVectorAccess: false });
      return threads.at(-1);
    },
    sharesVectors: () => true,
    hasRoom: () => true,
    hasTime: () => false,
    wake: () => undefined,
    onFailure: ({ message }) => failures.push(message),
  });
  const ask = (cue = {}) => {
    const answers = [];
    const task = { kind: 'recall', space, cue: { text: 'tea', ...cue }, options: { limit: 5, explain: true } } as const;
    pool.submit(
      {
        table,
        task,
        inTime: () => true,
        readTexts: () => table.asApplied.readTexts(),
        resolve: (answer) => answers.push(answer),
        reject: expect.unreachable,
      },
      false,
    );
    return answers;
  };
  return { pool, table, threads, failures, ask, answer: ask()[0] };
}

test('a thread that is not ready in time is ended', () => {
  const { pool, threads, failures } = starting();
  for (let tick = 0; tick < poolLimits.startTicksMax; tick++) pool.tick();
  expect(failures).toEqual([]);
  pool.tick();
  expect([failures, threads[0].end.mock.calls.length]).toEqual([['it did not start'], 1]);
});

test('a job goes to the first thread with the fewest, and one with a vector to none that cannot read vectors', () => {
  const { threads, ask } = starting();
  const jobsAfter = (cue) => (ask(cue), threads.map(({ send }) => send.mock.calls.length).join());
  threads[0].ready();
  expect([{}, {}, {}].map(jobsAfter)).toEqual(['1', '2', '3,0']);
  threads[1].ready();
  expect([{}, {}, {}, {}, { embedding: Float32Array.of(1) }].map(jobsAfter)).toEqual([
    '3,1',
    '3,2',
    '3,3',
    '4,3',
    '4,3',
  ]);
});

test.each([true, false])('an interrupted job is answered here, and its thread stays only if it stops (%s)', (stops) => {
  const { pool, table, threads, ask, answer } = starting();
  threads[0].ready();
  threads[0].interrupt.mockReturnValue(stops);
  const answers = ask();
  table.forWriting();
  if (stops) threads[0].answered(undefined);
  expect(answers).toEqual([]);
  pool.advance();
  expect([answers, threads[0].end.mock.calls.length, pool.isIdle]).toEqual([[answer], Number(!stops), true]);
});

test('the parts of a score get back what a clone has lost', () => {
  const { threads, ask, answer } = starting();
  threads[0].ready();
  const answers = ask();
  threads[0].answered(structuredClone(answer));
  expect(Reflect.ownKeys(answers[0].hits[0].parts)).toEqual(Reflect.ownKeys(answer.hits[0].parts));
});

test('a job that cannot be sent is answered here, and holds up no change', () => {
  const { table, threads, failures, ask, answer } = starting();
  threads[0].ready();
  threads[0].send.mockImplementation(() => {
    throw new Error('no RAM');
  });
  expect([ask(), failures, threads[0].end.mock.calls.length]).toEqual([[answer], ['no RAM'], 1]);
  table.add(memoryWith('m2', 'tea'));
  expect(table.applied).toBe(2);
});
