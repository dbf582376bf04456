/** Makes the log's syncs longer, as on a cloud disk: `--import slow-syncs.mjs?ms=5`. On Linux they are writes to a position. */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';

const ms = Number(new URL(import.meta.url).searchParams.get('ms'));
const { write } = fs;

fs.write = (...args) => void (typeof args[4] === 'number' ? setTimeout(write, ms, ...args) : write(...args));
syncBuiltinESMExports();
