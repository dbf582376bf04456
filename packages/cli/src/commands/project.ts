import { readFile, stat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';

/** The name of the repository that a directory is in, or else of the directory. Undefined outside of any project. */
export async function projectOf(begin: string, home: string): Promise<string | undefined> {
  const repository = await repositoryOf(begin, home);
  return repository?.name ?? (begin !== home && dirname(begin) !== begin ? basename(begin, '.git') : undefined);
}

/** The repository that a directory is in. Its worktrees have the same name, and each its own root. */
export async function repositoryOf(
  begin: string,
  home: string,
): Promise<{ readonly name: string; readonly root: string } | undefined> {
  // Some keep their whole home directory in a repository.
  const isPlace = (directory: string) => directory !== home && dirname(directory) !== directory;
  for (let directory = begin; isPlace(directory); directory = dirname(directory)) {
    const git = join(directory, '.git');
    const found = await stat(git).catch(() => undefined);
    if (found === undefined) continue;
    // A linked worktree has a file that leads into the repository.
    const link = found.isFile() ? /^gitdir: (.+)/.exec(await readFile(git, 'utf8'))?.[1] : undefined;
    const worktrees = link && dirname(resolve(directory, link));
    if (!worktrees || basename(worktrees) !== 'worktrees') return { name: basename(directory), root: directory };
    // orchard/.git, orchard/.bare or orchard.git
    const repository = dirname(worktrees);
    const isInside = basename(repository).startsWith('.') && isPlace(dirname(repository));
    return { name: isInside ? basename(dirname(repository)) : basename(repository, '.git'), root: directory };
  }
  return undefined;
}

/** A letter or digit that continues a name. Scripts that put no space behind a foreign word do not. */
const continues = '(?![\\p{scx=Han}\\p{scx=Hiragana}\\p{scx=Katakana}\\p{sc=Hangul}\\p{sc=Thai}])[\\p{L}\\p{M}\\p{N}]';

/** Whether a text has the whole name, in any case, and not as a part of a longer one such as `my-app-backend`. */
export function mentions(text: string, name: string): boolean {
  return firstMention(text, name) >= 0;
}

/** Its index in the normalised text, or -1. */
export function firstMention(text: string, name: string): number {
  const literal = name.normalize().replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');
  return text.normalize().search(new RegExp(`(?<!${continues}[-_]?)${literal}(?![-_]?${continues})`, 'iu'));
}
