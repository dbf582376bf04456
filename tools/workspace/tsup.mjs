/** Runs tsup without the compilers that it loads for `experimentalDts` and `treeshake`. To load them takes longer than most builds. */
import { createRequire } from 'node:module';

const require = createRequire(import.meta.resolve('tsup'));
const unused = ['typescript', 'rollup'].map((name) => require.resolve(name));
for (const file of unused) require.cache[file] = { loaded: true, exports: {} };
require('./index.js');
for (const file of unused) delete require.cache[file];
require('./cli-default.js');
