import type { Call } from './history.js';
/** Has Porcupine check the history of each key. Returns a violation for each that is not linearizable, or too hard to decide. */
export declare function judge(histories: ReadonlyMap<string, readonly Call[]>): string[];
