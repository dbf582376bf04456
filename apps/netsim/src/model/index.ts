/** What the drill with real processes needs of the model: `tools/e2e/durability/model`. */
export * from './api.js';
export { Clients } from './clients.js';
export { allHabits, type Habit } from './habits.js';
export { Journal } from './journal.js';
export { judge, violationsOf } from './judge.js';
export { Operator } from './operator.js';
export { readReplicas, readRestored } from './read-back.js';
