/** `node --import` of this file lets Node.js load TypeScript (typescript-hooks.mjs). */
import module from 'node:module';

process.setSourceMapsEnabled(true);
// Node.js 26 deprecates `register`, and 20 has nothing else.
if (Number.parseInt(process.versions.node, 10) < 26) module.register('./typescript-hooks.mjs', import.meta.url);
else module.registerHooks({ ...(await import('./typescript-hooks.mjs')) });
