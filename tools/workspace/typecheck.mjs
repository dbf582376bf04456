/**
 * `npm run typecheck`: checks every TypeScript project but those of the tests, which are for editors. `--without-tools` leaves out
 * the benchmarks and drills. Other arguments go to tsc.
 */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { namesIn, packageFolders } from './checkout.mjs';
import { root } from './ensure-installed.mjs';

const args = process.argv.slice(2);
const folders = args.includes('--without-tools') ? packageFolders() : [...packageFolders(), 'tools'];
const options = args.filter((word) => word !== '--without-tools');
const projects = folders.flatMap((folder) =>
  namesIn(join(root, folder))
    .filter((name) => /^tsconfig\.(?!spec\.)\w+\.json$/.test(name))
    .map((name) => `${folder}/${name}`),
);
const tsc = ['node_modules/typescript-native/bin/tsc', '--build', '--emitDeclarationOnly', ...options];
process.exitCode = spawnSync(process.execPath, [...tsc, ...projects], { cwd: root, stdio: 'inherit' }).status ?? 1;
