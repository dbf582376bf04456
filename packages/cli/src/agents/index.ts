export { runNode } from './node-process.js';
export { readNote, writeNote } from './noted-models.js';
export { SharedNode, type SharedNodeOptions } from './shared-node.js';
export { projectOfAgent } from '@engram/agents/projects/project';
