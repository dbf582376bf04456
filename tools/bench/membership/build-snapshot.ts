import { cpSync, mkdirSync } from 'node:fs';
import { join, resolve } from 'node:path';

const root = resolve(import.meta.dirname, '../../..');

/** The packages of this repository that the node's script imports. */
const measuredPackages = ['kernel', 'swim'] as const;

/**
 * Copies the build to a directory outside the workspace, in the layout of an installation. A node that restarts late
 * in the run then uses the same build as all others, even if the workspace is rebuilt during the run.
 *
 * @returns the path of the node's script
 */
export function snapshotBuild(directory: string): string {
  const modules = join(directory, 'node_modules');
  for (const name of measuredPackages) {
    const target = join(modules, '@engram', name);
    mkdirSync(target, { recursive: true });
    for (const part of ['package.json', 'dist'])
      cpSync(join(root, 'packages', name, part), join(target, part), { recursive: true });
  }
  const script = join(directory, 'swim-node.mjs');
  cpSync(join(import.meta.dirname, 'swim-node.mjs'), script);
  return script;
}
