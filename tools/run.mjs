/**
 * `node tools/run.mjs FILE ARGUMENT…` runs a program of this clone from its sources. With `--install` before the file, it
 * first installs the dependencies if they are missing or out of date.
 */
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { ensureInstalled } from './workspace/ensure-installed.mjs';

if (process.argv[2] === '--install') {
  ensureInstalled();
  process.argv.splice(2, 1);
}
const hooks = new URL('workspace/typescript.mjs', import.meta.url).href;
await import(hooks);

// The program sees what it would under `node --import HOOKS FILE`, so it can start itself again.
process.execArgv.push(`--import=${hooks}`);
process.argv.splice(1, 2, resolve(process.argv[2]));
await import(pathToFileURL(process.argv[1]).href);
