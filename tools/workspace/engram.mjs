#!/usr/bin/env node
/** The `engram` command of the root package: the server of a clone, or what `prepare.mjs` has built for an install from git. */
import { existsSync } from 'node:fs';

const program = ['apps/server', 'dist/node_modules/@engram/server']
  .map((directory) => new URL(`../../${directory}/bin/engram.js`, import.meta.url))
  .find((file) => existsSync(file));
if (program) {
  await import(program.href);
} else {
  console.error(
    'Engram was installed from git without its `prepare` script, which builds it. Install it again with npm, and let that script run (--ignore-scripts=false, allowScripts).',
  );
  process.exitCode = 1;
}
