/** What the benchmarks of `tools/bench` share with `engram bench`. */
export { AnswerReader } from './answer-reader.js';
export { KeyConnection } from './key-connection.js';
export { KeyMix, type KeyRequest } from './key-mix.js';
