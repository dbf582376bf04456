/** `node --import` of this file lets Node.js load TypeScript (typescript-hooks.mjs). */
import { mkdirSync, writeFileSync } from 'node:fs';
import module from 'node:module';

process.setSourceMapsEnabled(true);
// With `register`, each import waits for another thread, which is slow on a busy machine. Node.js 20 has nothing else.
const [major, minor] = process.versions.node.split('.').map(Number);
if (major < 26 && !(major === 24 && minor >= 14)) module.register('./typescript-hooks.mjs', import.meta.url);
else module.registerHooks({ ...(await import('./typescript-hooks.mjs')) });

// For reached-blocks.ts.
const { REACHED_BLOCKS } = process.env;
if (REACHED_BLOCKS) {
  globalThis.reachedBlocks = {};
  mkdirSync(REACHED_BLOCKS, { recursive: true });
  process.on('exit', () => {
    const marks = Object.entries(globalThis.reachedBlocks).map(([version, reached]) => [version, reached.join('')]);
    writeFileSync(`${REACHED_BLOCKS}/${crypto.randomUUID()}.json`, JSON.stringify(Object.fromEntries(marks)));
  });
}
