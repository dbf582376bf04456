/** Leaves its store open. Only a recall that waits for a thread can keep it alive. */
import { setTimeout } from 'node:timers/promises';
import { backgroundClock } from '@engram/kernel/internal/node';
import { openMemoryStore } from '../src/node/memory-store.js';
import { workerThreads } from '../src/node/worker-threads.js';
import { simulatedDatabase, SimulatedTables } from '../src/testing/simulated-database.js';
import { someSpace } from './memory-fixtures.js';
import { many, recalled } from './pooled-recalls-fixtures.js';
import { watched } from './watched-threads.js';

const { seen, indexer, recallThreads } = watched({ ...workerThreads(1), memoriesMin: 50, sharesWork: false });
const database = simulatedDatabase(new SimulatedTables(), { clock: backgroundClock });
const store = await openMemoryStore({ directory: 'none', database, recallThreads });

store.merge(many(200));
await recalled(store, { text: 'tea' });
while (indexer.ready === 0 || seen.ready === 0) await setTimeout(20);
store.recall([someSpace], { text: 'tea' });
store.merge(many(5_000, 200));
const found = recalled(store, { text: 'note 5199' });
// It takes the answer of a job without an event.
store.list(someSpace, { tag: 'none', limit: 1 });
const { hits } = await found;
process.stdout.write(
  JSON.stringify([hits[0]!.id, indexer.jobs.length > 1, indexer.running.size, seen.answers, seen.running.size]),
);
