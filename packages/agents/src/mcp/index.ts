export { memoryTools, type Caller } from './memory-tools.js';
export { noBatches, rpcErrorCodes, withObjectArguments } from './messages.js';
export { clientMemories } from './client-memories.js';
