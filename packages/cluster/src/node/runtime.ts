/** Bun and Deno have the documented API of Node.js, but neither its internals nor all of its options for threads. */
export const isNodeJs = (): boolean => !('bun' in process.versions || 'deno' in process.versions);
