/**
 * @engram/memory/testing: a database in memory for `openMemoryStore`, in place of the lmdb file. All other parts of
 * the store are the same as in production.
 *
 * @example
 * ```ts
 * const tables = new SimulatedTables();
 * const store = await openMemoryStore({ directory: '/store', clock, database: simulatedDatabase(tables, { clock }) });
 * ```
 *
 * @packageDocumentation
 */
export { simulatedDatabase, SimulatedTables, type SimulatedDatabaseOptions } from './simulated-database.js';
export { simulatedThreads, type SimulatedThreadsOptions } from './simulated-threads.js';
