/** The Markdown files that one import reads in one project, and the names under which their notes are stored. */
import { realpath } from 'node:fs/promises';
import { basename, dirname, join, posix, relative, sep } from 'node:path';
import { repositoryOf, type Repository } from '@engram/agents/projects/project';
import type { Checkout } from './checkout.js';
import type { Entry } from './entries.js';

/** A name is the path from the top of the tree, with `/` and composed characters. That of the top is empty. */
export interface NotesFile {
  readonly name: string;
  readonly path: string;
  /** Yields a `Note` for each note. */
  read(): AsyncIterable<Entry>;
}

/** Where the top of a tree is: a path in a project, or an absolute path. */
export interface Place {
  readonly project?: string;
  readonly top: string;
}

export interface TreeOrigin {
  readonly project: Repository | undefined;
  /** In a repository, its name and the path in it, which all worktrees and clones share. Otherwise the absolute path. */
  readonly source: string;
  /** Notes are stored under the first. The others are where the tree was before it had a remote, or a repository. */
  readonly places: readonly [Place, ...Place[]];
}

export interface NotesTree extends TreeOrigin {
  readonly files: readonly NotesFile[];
  readonly checkout?: Checkout | undefined;
  /** Files and directories whose content is not known, so that their notes stay. */
  readonly unread: readonly string[];
  /** Files and directories that exist and are not imported. */
  readonly leftOut: readonly string[];
}

/** @param path Without links. */
export function originOf(path: string, repository: Repository | undefined): TreeOrigin {
  const absolute = { top: nameOf(path) };
  if (repository === undefined) return { project: undefined, source: path, places: [absolute] };
  const top = nameOf(relative(repository.root, path));
  const [first, ...others] = [...repository.ids, ...repository.earlierIds].map((project) => ({ project, top }));
  return { project: repository, source: joined(repository.name, top), places: [first!, ...others, absolute] };
}

export async function originOfFile(path: string, home: string): Promise<TreeOrigin> {
  const [target, directory] = await Promise.all([realpath(path), realpath(dirname(path))]);
  // A link in a repository to shared notes makes them notes of that repository.
  const repository = (await repositoryOf(directory, home)) ?? (await repositoryOf(dirname(target), home));
  const isInside = repository === undefined || target.startsWith(repository.root + sep);
  return originOf(isInside ? target : join(directory, basename(path)), repository);
}

export function sourceOf({ project, source }: TreeOrigin, name: string): string {
  return project === undefined ? join(source, name) : posix.join(source, name);
}

/** The path that a `source` has in a place. Clones may differ in the name that it begins with. */
export function pathIn({ project }: Place, source: string): string {
  return project === undefined ? nameOf(source) : source.normalize().replace(/^[^/]*\/?/, '');
}

/** macOS may spell a name with combining accents. */
export function nameOf(path: string): string {
  return path.replaceAll(sep, '/').normalize();
}

export function joined(directory: string, name: string): string {
  return directory === '' || name === '' ? directory + name : `${directory}/${name}`;
}

/** The name of a path below `top`. Undefined if it is neither `top` nor in it. */
export function nameBelow(top: string, path: string): string | undefined {
  if (top === '' || path === top) return path.slice(top.length);
  return path.startsWith(`${top}/`) ? path.slice(top.length + 1) : undefined;
}

/** The directories between a file and its repository, or else the top of its tree. */
export function foldersOf({ project, places }: TreeOrigin, name: string): string[] {
  return (project === undefined ? name : joined(places[0].top, name)).split('/').slice(0, -1);
}
