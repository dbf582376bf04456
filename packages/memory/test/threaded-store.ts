import { setImmediate } from 'node:timers/promises';
import { ManualClock } from '@engram/kernel';
import { openMemoryStore } from '../src/node/memory-store.js';
import type { MemoryStoreOptions } from '../src/node/store-options.js';
import { simulatedDatabase, SimulatedTables } from '../src/testing/simulated-database.js';
import { simulatedThreads, type SimulatedThreadsOptions } from '../src/testing/simulated-threads.js';
import { watched } from './watched-threads.js';

/** A store whose threads and disk run in virtual time. It has no real timer, so it need not be closed. */
export async function threadedStore(
  fates: Pick<SimulatedThreadsOptions, 'nextMs' | 'nextIndexMs'> = {},
  options: Partial<MemoryStoreOptions> = {},
  tables = new SimulatedTables(),
) {
  const clock = new ManualClock();
  const { recallThreads, ...watch } = watched(simulatedThreads({ clock, ...fates }));
  const database = simulatedDatabase(tables, { clock });
  Object.defineProperty(database, 'segments', { value: database.segments });
  const store = await openMemoryStore({ directory: 'none', clock, database, recallThreads, ...options });
  const pass = async (ms: number): Promise<void> => {
    clock.advance(ms);
    await setImmediate();
  };
  /** Lets time pass until the work is over. Fails after an hour. */
  const until = async <Result>(work: Result | Promise<Result>): Promise<Result> => {
    const isOver = watchEnd(work);
    await setImmediate();
    for (let turn = 0; !isOver(); turn++) {
      if (turn === 3_700) throw new Error('the work does not end');
      await pass(turn < 100 ? 1 : 1_000);
    }
    return work;
  };
  return { ...watch, store, clock, tables, database, pass, until };
}

/** Returns the test of whether the work has ended. */
export function watchEnd(work: unknown): () => boolean {
  let isOver = false;
  const end = (): boolean => (isOver = true);
  Promise.resolve(work).then(end, end);
  return () => isOver;
}

/** What a kill would leave. */
export const copyOfDisk = (tables: SimulatedTables): SimulatedTables =>
  Object.assign(new SimulatedTables(), structuredClone({ ...tables }));
