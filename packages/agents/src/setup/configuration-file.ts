import { isUtf8 } from 'node:buffer';
import { randomUUID } from 'node:crypto';
import { chmod, chown, lstat, mkdir, readFile, readlink, realpath, stat, writeFile } from 'node:fs/promises';
import type { Stats } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { EngramError } from '@engram/kernel';
import { removePath, replaceFile, syncName } from '@engram/kernel/internal/node';
import { edited, type Part } from './part.js';

/** Undefined stands for a file that does not exist. */
export interface Change {
  readonly before: string | undefined;
  readonly after: string | undefined;
}

/** The file as it was just before the latest change of `setup`. */
export function backupOf(file: string): string {
  return `${file}.before-engram`;
}

/** Reads only. @throws EngramError `invalid_config` if the file cannot be read as what it should be */
export async function planChange(part: Part, removes: boolean): Promise<Change> {
  try {
    const before = await read(part.file);
    const after = edited(part, before, removes);
    return { before, after: removes && after !== before ? await restored(part, after!) : after };
  } catch (cause) {
    throw new EngramError('invalid_config', `${part.file} cannot be changed: ${(cause as Error).message}`, {
      hint: 'Correct the file, or change it by hand as the documentation for agents shows. Nothing was written.',
      cause,
    });
  }
}

/** Replaces the file at once. @returns the copy of what it was, if there was a file */
export async function makeChange(part: Part, removes: boolean): Promise<string | undefined> {
  // The client may have written the file since the user has seen the plan.
  const { before, after } = await planChange(part, removes);
  if (before === after) return undefined;
  try {
    const file = await targetOf(part.file);
    if (before === undefined) {
      await mkdir(dirname(file), { recursive: true });
      await replace(file, after!);
      return undefined;
    }
    const original = await stat(file);
    await replace(backupOf(part.file), before, original);
    await syncName(backupOf(part.file));
    await (after === undefined ? removePath(file) : replace(file, after, original));
    return backupOf(part.file);
  } catch (cause) {
    throw new EngramError('invalid_config', `${part.file} cannot be written: ${(cause as Error).message}`, {
      hint: 'It is unchanged. If another tool manages it, give that tool the changes that --print shows.',
      cause,
    });
  }
}

/**
 * What a file becomes without our entries. If nothing else has changed since the setup, that is the copy, to the byte; or no file, if
 * setup has made it.
 */
async function restored(part: Part, rest: string): Promise<string | undefined> {
  const remainsOf = (text: string | undefined) => edited(part, edited(part, text, false), true);
  const copy = await read(backupOf(part.file)).catch(() => undefined);
  try {
    if (copy !== undefined && edited(part, copy, true) === copy) return remainsOf(copy) === rest ? copy : rest;
  } catch {
    // The copy is damaged, or has the server of another program.
    return rest;
  }
  return remainsOf(undefined) === rest && !(await lstat(part.file)).isSymbolicLink() ? undefined : rest;
}

async function read(file: string): Promise<string | undefined> {
  const bytes = await readFile(file).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT') throw error;
  });
  if (!bytes) return undefined;
  if (!isUtf8(bytes) || bytes.includes(0)) throw new SyntaxError('its encoding is not UTF-8');
  return bytes.toString('utf8');
}

/** Configurations are often links into a repository. The link stays, also if its target does not exist yet. */
async function targetOf(file: string): Promise<string> {
  const target = await readlink(file).catch(() => undefined);
  // A loop of links has failed at reading.
  return target === undefined ? file : targetOf(resolve(await realpath(dirname(file)), target));
}

/** @param like The file whose mode and owner it gets. */
async function replace(file: string, text: string, like?: Stats): Promise<void> {
  const beside = `${file}.engram-${randomUUID()}`;
  try {
    await writeFile(beside, text, { mode: 0o600, flag: 'wx', flush: true });
    if (like) {
      // Only root may give a file away, and it is root who would otherwise take it from its owner.
      await chown(beside, like.uid, like.gid).catch(() => undefined);
      await chmod(beside, like.mode & 0o777);
    }
    await replaceFile(beside, file);
  } catch (error) {
    await removePath(beside, { force: true });
    throw error;
  }
}
