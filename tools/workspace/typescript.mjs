/** `node --import` of this file lets Node.js load TypeScript (typescript-hooks.mjs). */
import { register } from 'node:module';

process.setSourceMapsEnabled(true);
register('./typescript-hooks.mjs', import.meta.url);
