export { memoryTools, type Caller } from './memory-tools.js';
export { noBatches, rpcErrorCodes, withObjectArguments } from './messages.js';
