/** `npm run bench`: runs the program that the first argument names, or else measures figures. */
import { fileURLToPath } from 'node:url';
import { programs } from './programs.js';

const program = programs.get(process.argv[2] ?? '');
const url = new URL(program?.file ?? 'main.ts', import.meta.url);
// The program sees only its own arguments, and can start itself again.
process.argv.splice(1, program === undefined ? 1 : 2, fileURLToPath(url));
await import(url.href);
