/** Builds a release from the history of this repository, once. */
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { installDependencies } from './release-dependencies.js';
import { root } from './releases.js';
import { packagesIn } from '../../workspace/checkout.mjs';

/** @returns the root of the built checkout */
export function buildRelease(commit: string): string {
  const checkout = join(root, '.cache/releases', commit);
  const marker = `${checkout}.built`;
  const isBuilt = (): boolean => existsSync(marker) && existsSync(checkout);
  if (isBuilt()) return checkout;

  const git = (cwd: string, ...args: string[]): void => void execFileSync('git', args, { cwd, stdio: 'inherit' });
  try {
    execFileSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: root, stdio: 'ignore' });
  } catch (cause) {
    throw new Error(
      `The release ${commit} is built from the history of git, and this checkout does not have that commit. In a shallow clone run \`git fetch --unshallow\`; otherwise use a full clone.`,
      { cause },
    );
  }
  console.log(`Building ${commit} in ${checkout}. Later runs reuse it.`);
  // Test files run side by side, so each builds apart and the first to finish wins.
  const own = `${checkout}.${randomUUID()}`;
  mkdirSync(own, { recursive: true });
  try {
    git(root, 'clone', '--quiet', '--no-checkout', '.', own);
    git(own, 'checkout', '--quiet', '--detach', commit);
    installDependencies(own);
    buildPackages(own);
    if (!isBuilt()) {
      rmSync(checkout, { recursive: true, force: true });
      renameSync(own, checkout);
      writeFileSync(marker, '');
    }
  } finally {
    rmSync(own, { recursive: true, force: true });
  }
  return checkout;
}

/** Nothing reads the declarations, which would take most of the time. The libraries of later releases write them in `onSuccess`. */
function buildPackages(checkout: string): void {
  const libraries = packagesIn(join(checkout, 'packages'))
    .map((name) => join(checkout, 'packages', name))
    .filter((folder) => existsSync(join(folder, 'tsup.config.ts')));
  // One process builds all, because tsup takes longer to load than to build. esbuild keeps the directory in which it was loaded.
  const program = `
    const require = process.getBuiltinModule('module').createRequire(${JSON.stringify(join(root, 'node_modules/tsup/package.json'))});
    for (const folder of process.argv.slice(1)) {
      process.chdir(folder);
      for (const file in require.cache) if (/node_modules.(tsup|bundle-require|esbuild)\\b/.test(file)) delete require.cache[file];
      await require('tsup').build({ dts: false, silent: true, ...(!folder.endsWith('server') && { onSuccess: '' }) });
    }`;
  for (const folders of [libraries, [join(checkout, 'apps/server')]])
    execFileSync(process.execPath, ['--input-type=module', '--eval', program, ...folders], { stdio: 'inherit' });
}
