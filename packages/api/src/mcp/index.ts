export { memoryTools } from './memory-tools.js';
export { noBatches, withObjectArguments } from './messages.js';
