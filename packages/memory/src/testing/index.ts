/**
 * A database in memory for `openMemoryStore`, in place of the lmdb file. All other parts of the store are the same as in
 * production.
 *
 * @example
 * ```ts
 * const tables = new SimulatedTables();
 * const store = await openMemoryStore({ directory: '/store', clock, database: simulatedDatabase(tables, { clock }) });
 * ```
 *
 * For Engram's own packages. It may change in any release.
 */
export { GuardedTable } from '../core/table/guarded-table.js';
export { simulatedDatabase, SimulatedTables } from './simulated-database.js';
export { simulatedThreads } from './simulated-threads.js';
