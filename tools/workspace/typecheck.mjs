/** `npm run typecheck`: checks every TypeScript project but those of the tests, which are for editors. Arguments go to tsc. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { namesIn, packageFolders } from './checkout.mjs';
import { root } from './ensure-installed.mjs';

const projects = [...packageFolders(), 'tools'].flatMap((folder) =>
  namesIn(join(root, folder))
    .filter((name) => /^tsconfig\.(?!spec\.)\w+\.json$/.test(name))
    .map((name) => `${folder}/${name}`),
);
const tsc = ['node_modules/typescript-native/bin/tsc', '--build', '--emitDeclarationOnly', ...process.argv.slice(2)];
process.exitCode = spawnSync(process.execPath, [...tsc, ...projects], { cwd: root, stdio: 'inherit' }).status ?? 1;
