/**
 * The ids that the project of a checkout has had, or was merged with. They are lines of a file in the directory of Git, which
 * worktrees share and which moves with the checkout.
 */
import { constants } from 'node:fs';
import { appendFile, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { personal } from '@engram/api/origins';

/** Each one costs every session some recalls. */
export const recordedMax = 16;

export const isProjectId = (text: string): boolean => text === personal || /^[\da-f]{16}$/.test(text);

export const recordFile = (gitDirectory: string): string => join(gitDirectory, 'engram-projects');

/** The latest first. */
export async function recordedIds(gitDirectory: string): Promise<string[]> {
  const text = await readFile(recordFile(gitDirectory), 'utf8').catch(() => '');
  return [...new Set(text.split(/\s+/).filter(isProjectId).reverse())].slice(0, recordedMax);
}

/** Several processes may append at once. */
export function recordId(gitDirectory: string, id: string): Promise<void> {
  const { O_WRONLY, O_CREAT, O_APPEND, O_NOFOLLOW } = constants;
  return appendFile(recordFile(gitDirectory), `${id}\n`, { flag: O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW });
}

/** Leaves a checkout alone that is read-only or another user's. It still has its present id. */
export async function recordIdIfOwn(gitDirectory: string, id: string): Promise<void> {
  await stat(gitDirectory)
    .then(({ uid }) => (uid === (process.getuid?.() ?? uid) ? recordId(gitDirectory, id) : undefined))
    .catch(() => undefined);
}
