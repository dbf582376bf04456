/** Checks that the build is up to date, because a benchmark of an old build measures outdated code. */
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { isLitter } from '../workspace/checkout.mjs';

const root = resolve(import.meta.dirname, '../..');

/** Why the build of these projects or their dependencies is out of date. Undefined if it is up to date. */
export function complaintAboutBuild(projects: readonly string[]): string | undefined {
  for (const project of withDependencies(projects)) {
    // A private package has no build of its own: it is part of the server's.
    const built = join(root, manifestOf(project).private ? 'apps/server' : project, 'dist');
    if (!existsSync(built)) return `${project} is not built. Run \`npm run build\` first.`;
    if (newestChangeMs(join(root, project, 'src')) > newestChangeMs(built)) {
      return `${project} has changed since it was built. Run \`npm run build\` first, or measure the old build with --stale.`;
    }
  }
  return undefined;
}

/** A hash of the code of the built server. */
export function serverBuild(): string {
  const dist = join(root, 'apps/server/dist');
  const hash = createHash('sha256');
  for (const name of readdirSync(dist).sort()) if (/\.[cm]?js$/.test(name)) hash.update(readFileSync(join(dist, name)));
  return hash.digest('hex');
}

/** Adds the dependencies of each project within this repository, in front of the project. */
export function withDependencies(projects: readonly string[]): readonly string[] {
  const found = new Set<string>();
  const add = (project: string): void => {
    if (found.has(project)) return;
    const { dependencies, devDependencies } = manifestOf(project);
    for (const name of Object.keys({ ...dependencies, ...(project === 'apps/server' && devDependencies) }))
      if (name.startsWith('@engram/')) add(name.replace('@engram', 'packages'));
    found.add(project);
  };
  projects.forEach(add);
  return [...found];
}

function manifestOf(project: string): { private?: boolean; dependencies?: object; devDependencies?: object } {
  return JSON.parse(readFileSync(join(root, project, 'package.json'), 'utf8')) as object;
}

function newestChangeMs(directory: string): number {
  const times = readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && !isLitter(entry.name) && !/\.(spec|laws)\.ts$/.test(entry.name))
    .map((entry) => statSync(join(entry.parentPath, entry.name)).mtimeMs);
  return Math.max(0, ...times);
}
