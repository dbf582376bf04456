/** Says which file and which project notes are from. */
import { realpath } from 'node:fs/promises';
import { basename, dirname, join, relative, sep } from 'node:path';
import { repositoryOf } from '../project.js';

export interface FileOrigin {
  /** In a repository, its name and the path in it, which all worktrees and clones share. Otherwise the absolute path. */
  readonly source: string;
  /** The name of the repository, as `engram remind` finds it. */
  readonly project?: string;
}

export async function originOf(path: string, home: string): Promise<FileOrigin> {
  const [target, directory, realHome] = await Promise.all([
    realpath(path),
    realpath(dirname(path)),
    realpath(home).catch(() => home),
  ]);
  // A link in a repository to shared notes makes them notes of that repository.
  const repository = (await repositoryOf(directory, realHome)) ?? (await repositoryOf(dirname(target), realHome));
  if (repository === undefined) return { source: target };
  const { name, root } = repository;
  const file = target.startsWith(root + sep) ? target : join(directory, basename(path));
  return { source: [name, ...relative(root, file).split(sep)].join('/'), project: name };
}
