import { createRequire } from 'node:module';

// Vite exports the same parser, but takes several times as long to load.
const { parseSync } = createRequire(createRequire(import.meta.url).resolve('vite'))('rolldown/utils');

/** Licenses, and hints for bundlers. */
const isNeeded = /^!|@license|@preserve|copyright|[@#]__[A-Z]|webpack[A-Z]|@vite-ignore/i;

/**
 * A plugin of tsup for libraries without side effects. It removes what costs every process that loads a chunk:
 *
 * - Comments. V8 keeps the source, at two bytes a character if one is beyond Latin-1. Declarations and sources still have them.
 * - Imports of chunks from which nothing is used.
 *
 * It only empties the ends of lines, so the source maps stay valid.
 */
export const leanChunks = {
  name: 'lean-chunks',
  renderChunk(code, { path }) {
    const { comments, module } = parseSync(path, code);
    const needless = [
      // A line comment at the margin names the source file of what follows.
      ...comments.filter(
        ({ type, value, start }) => !isNeeded.test(value) && (type === 'Block' || code[start - 1] === ' '),
      ),
      ...module.staticImports.filter(
        ({ entries, moduleRequest }) => entries.length === 0 && moduleRequest.value.includes('./chunk-'),
      ),
    ];
    let [lean, at] = ['', 0];
    for (const { start, end } of needless.sort((a, b) => a.start - b.start)) {
      if (code[end] !== '\n') continue;
      lean += code.slice(at, start).replace(/ +$/, '') + code.slice(start, end).replace(/[^\n]+/g, '');
      at = end;
    }
    return { code: lean + code.slice(at) };
  },
};
