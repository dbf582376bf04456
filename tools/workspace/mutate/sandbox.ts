/** A copy of a checkout with mutants in it. A mutant may write or delete the wrong file, so tests never run in the checkout. */
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join, relative } from 'node:path';
import { packageFolders, projectFiles } from '../checkout.mjs';
import { plant, type Mutant, type Sample } from './plant.js';

export async function fillSandbox(
  sandbox: string,
  checkout: string,
  files: readonly string[],
  sample: Sample,
): Promise<Mutant[]> {
  for (const file of projectFiles(checkout)) cpSync(join(checkout, file), join(sandbox, file));
  for (const folder of ['.', 'tools', ...packageFolders(checkout)])
    linkDependencies(sandbox, checkout, join(folder, 'node_modules'));
  const mutants: Mutant[] = [];
  for (const file of files) {
    const path = join(sandbox, file);
    if (existsSync(path)) writeFileSync(path, await plant(file, readFileSync(path, 'utf8'), sample, mutants));
  }
  return mutants;
}

/** Our own packages resolve to their copies, so that the tests of one package meet the mutants of another. */
function linkDependencies(sandbox: string, checkout: string, folder: string): void {
  if (!existsSync(join(checkout, folder))) return;
  mkdirSync(join(sandbox, folder), { recursive: true });
  for (const name of readdirSync(join(checkout, folder)).filter((each) => !each.startsWith('.'))) {
    const path = join(folder, name);
    const target = realpathSync(join(checkout, path));
    if (name === '@engram') linkDependencies(sandbox, checkout, path);
    else
      symlinkSync(
        folder.endsWith('@engram') ? join(sandbox, relative(checkout, target)) : target,
        join(sandbox, path),
        'junction',
      );
  }
}
