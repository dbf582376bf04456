/** The options with which Node.js loads TypeScript as it does for the tests. */
export const fromSource: readonly string[] = [
  '--conditions=@engram/source',
  `--import=${new URL('../../../tools/workspace/typescript.mjs', import.meta.url).href}`,
];
