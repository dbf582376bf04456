/** V8's settings for the process of the `engram` command. */
export { keepHeapSteady } from './steady-heap.js';
export { withDefaultFlags } from './v8-flags.js';
export { lowerPriorityOfV8Threads } from './v8-threads.js';
export { boundYoungGeneration } from './young-generation.js';
