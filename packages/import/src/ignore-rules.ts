/** The `.gitignore` files that apply to a directory. */
import { readFile } from 'node:fs/promises';
import { join, relative, sep } from 'node:path';
import ignore, { type Ignore } from 'ignore';
import type { Repository } from '@engram/agents/projects/project';
import { nameOf } from './notes-tree.js';

/** Innermost first, which is the one that decides. */
export type IgnoreRules = readonly { readonly directory: string; readonly patterns: Ignore }[];

/** As Git sets `core.ignoreCase` on the usual file systems. */
const ignorecase = process.platform === 'win32' || process.platform === 'darwin';

/** The rules from outside a directory of a repository. None if they ignore it, because the user has named it. */
export async function rulesAbove(top: string, repository: Repository | undefined): Promise<IgnoreRules> {
  if (repository === undefined) return [];
  let directory = repository.root;
  let rules = await withRules([], directory, join(repository.gitDirectory, 'info', 'exclude'));
  for (const name of relative(directory, top).split(sep).filter(Boolean)) {
    rules = await withRules(rules, directory);
    directory = join(directory, name);
    if (isIgnored(rules, directory, true)) rules = [];
  }
  return rules;
}

export async function withRules(
  rules: IgnoreRules,
  directory: string,
  file = join(directory, '.gitignore'),
): Promise<IgnoreRules> {
  const text = await readFile(file, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT' || error.code === 'ENOTDIR' || error.code === 'EISDIR') return undefined;
    throw error;
  });
  if (text === undefined) return rules;
  return [{ directory, patterns: ignore({ ignorecase, allowRelativePaths: true }).add(text.normalize()) }, ...rules];
}

export function isIgnored(rules: IgnoreRules, path: string, isDirectory: boolean): boolean {
  for (const { directory, patterns } of rules) {
    const { ignored, unignored } = patterns.test(nameOf(path.slice(directory.length + 1)) + (isDirectory ? '/' : ''));
    if (ignored || unignored) return ignored;
  }
  return false;
}
