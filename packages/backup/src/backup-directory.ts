/** The backups that a node has on its disk, one subdirectory each. */
import { mkdir, readdir, readFile, realpath } from 'node:fs/promises';
import { isAbsolute, join, relative, resolve, sep } from 'node:path';
import { EngramError } from '@engram/kernel';
import { isDiskFull, removePath, syncName } from '@engram/kernel/internal/node';
import { writeDurably } from '@engram/cluster/internal/node';
import { readPiece } from './backup-files.js';
import { isBackupId, isPartName, manifestName, manifestText, readManifest, type BackupManifest } from './manifest.js';

/** What is known of a backup that has no manifest. */
export interface StartedBackup {
  readonly id: string;
  readonly description: string;
  readonly started_at: string;
  /** The node that makes it. Several nodes can share a directory. */
  readonly node?: string;
  /** Why it failed. Absent if it was interrupted. */
  readonly error?: string;
}

/** A backup on the disk, complete or not. */
export type FoundBackup =
  | { readonly kind: 'complete'; readonly manifest: BackupManifest }
  | {
      readonly kind: 'incomplete';
      readonly started: StartedBackup;
      /** Whether it has a manifest, which is damaged or of a newer release. Only an operator removes such a backup. */
      readonly hasManifest: boolean;
    };

const startedName = 'started.json';

/** Creates a directory and its parents, unless they exist. */
export async function makeDurableDirectory(path: string): Promise<void> {
  const first = await mkdir(resolve(path), { recursive: true, mode: 0o700 });
  if (first === undefined) return;
  for (let made = resolve(path); made.length >= first.length; made = resolve(made, '..')) await syncName(made);
}

export class BackupDirectory {
  readonly path: string;
  readonly #dataDirectory: string;

  /** @param dataDirectory Must not contain the backups: whatever destroys it would destroy both. */
  constructor(path: string, dataDirectory: string) {
    this.path = resolve(path);
    this.#dataDirectory = resolve(dataDirectory);
  }

  /**
   * Makes the directory of a new backup.
   *
   * @throws EngramError `precondition_failed`, `disk_full`
   */
  async create(started: StartedBackup): Promise<string> {
    const directory = join(this.path, started.id);
    await this.make();
    try {
      await mkdir(directory, { mode: 0o700 });
      await syncName(directory);
      await writeDurably(join(directory, startedName), JSON.stringify(started));
      return directory;
    } catch (error) {
      await removePath(directory, { recursive: true, force: true }).catch(() => undefined);
      throw writeFailure(error, this.path);
    }
  }

  /** Makes the directory of all backups, unless it exists. @throws EngramError `precondition_failed`, `disk_full` */
  async make(): Promise<void> {
    try {
      await makeDurableDirectory(this.path);
      const [ours, data] = await Promise.all([realpath(this.path), realpath(this.#dataDirectory)]);
      if (isInside(ours, data))
        throw new EngramError(
          'precondition_failed',
          `backup.directory (${ours}) is inside the data directory (${data}).`,
          {
            hint: 'Choose a directory on another disk. A backup must survive the loss of the data.',
          },
        );
    } catch (error) {
      throw writeFailure(error, this.path);
    }
  }

  /** Makes a backup complete. */
  async complete(manifest: BackupManifest): Promise<void> {
    const directory = join(this.path, manifest.id);
    await writeDurably(join(directory, manifestName), manifestText(manifest));
    await removePath(join(directory, startedName), { force: true });
  }

  /** Removes the files of a backup that failed, and keeps the reason. */
  async fail(started: StartedBackup): Promise<void> {
    const directory = join(this.path, started.id);
    for (const name of await readdir(directory)) if (isPartName(name)) await removePath(join(directory, name));
    await writeDurably(join(directory, startedName), JSON.stringify(started));
  }

  /** The ids of all backups, complete or not, the oldest first. */
  async ids(): Promise<readonly string[]> {
    const names = await readdir(this.path).catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') return [];
      throw readFailure(error, this.path);
    });
    return names.filter(isBackupId).sort();
  }

  /** All backups, the oldest first. */
  async list(): Promise<readonly FoundBackup[]> {
    const found: FoundBackup[] = [];
    for (const id of await this.ids()) {
      const each = await this.find(id);
      if (each) found.push(each);
    }
    return found;
  }

  /** One backup. Undefined if there is none. Without a readable manifest it counts as incomplete. */
  async find(id: string): Promise<FoundBackup | undefined> {
    if (!isBackupId(id)) return undefined;
    const directory = join(this.path, id);
    const text = await readIfThere(join(directory, manifestName));
    try {
      if (text !== undefined) return { kind: 'complete', manifest: readManifest(text, directory) };
    } catch (error) {
      const { message } = error as Error;
      return { kind: 'incomplete', started: { ...unknown(id), error: message }, hasManifest: true };
    }
    const started = await readIfThere(join(directory, startedName));
    if (started === undefined && !(await isThere(directory))) return undefined;
    return { kind: 'incomplete', started: { ...unknown(id), ...parsed(started) }, hasManifest: false };
  }

  /** Removes a backup. Its manifest goes first, so that the rest is never taken for a whole one. */
  async remove(id: string): Promise<void> {
    await removePath(join(this.path, id, manifestName), { force: true });
    await removePath(join(this.path, id), { recursive: true, force: true });
  }

  /**
   * Up to `bytesMax` bytes of a file of a complete backup. Empty at its end.
   *
   * @throws EngramError `invalid_argument` if the backup has no such file
   */
  async read(id: string, file: string, from: number, bytesMax: number): Promise<Buffer> {
    if (!isBackupId(id) || (file !== manifestName && !isPartName(file)))
      throw new EngramError('invalid_argument', `Backup ${id} has no file ${file}.`, {
        hint: `Its files are ${manifestName} and the parts that it names.`,
      });
    const path = join(this.path, id, file);
    return readPiece(path, from, bytesMax).catch((error: NodeJS.ErrnoException) => {
      throw readFailure(error, path);
    });
  }
}

function isInside(path: string, parent: string): boolean {
  const way = relative(parent, path);
  return way === '' || !(way === '..' || way.startsWith(`..${sep}`) || isAbsolute(way));
}

async function readIfThere(path: string): Promise<string | undefined> {
  return readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return undefined;
    throw readFailure(error, path);
  });
}

async function isThere(directory: string): Promise<boolean> {
  return readdir(directory).then(
    () => true,
    () => false,
  );
}

function parsed(text: string | undefined): Partial<StartedBackup> {
  try {
    return text === undefined ? {} : (JSON.parse(text) as Partial<StartedBackup>);
  } catch {
    // The node was killed before it had written the file.
    return {};
  }
}

function unknown(id: string): StartedBackup {
  return { id, description: '', started_at: timeOf(id) };
}

/** `20261224T141500Z-4f2a1b` was begun at `2026-12-24T14:15:00Z`. */
function timeOf(id: string): string {
  return id.replace(/^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z.*$/, '$1-$2-$3T$4:$5:$6Z');
}

/** Names the directory and what to do about it, unless the error is not about a file. */
export function writeFailure(error: unknown, path: string): EngramError {
  if (error instanceof EngramError) return error;
  const { code, message, syscall } = error as NodeJS.ErrnoException;
  if (syscall === undefined) return new EngramError('internal', message, { cause: error });
  if (isDiskFull(error))
    return new EngramError('disk_full', `The disk of the backups in ${path} is full.`, {
      hint: 'Remove old backups with `engram backup prune`, or make room on that disk. The data of the node is not affected.',
      cause: error,
    });
  const words: Readonly<Record<string, string>> = {
    EACCES: 'this user may not write there',
    EPERM: 'this user may not write there',
    EROFS: 'the disk is read-only',
    ENOTDIR: 'a part of the path is a file',
    EEXIST: 'a file has that name',
  };
  return new EngramError(
    'precondition_failed',
    `No backup can be written to ${path}: ${words[code ?? ''] ?? message}.`,
    {
      hint: 'Set backup.directory to a directory that the user of the node may write, and restart the node.',
      cause: error,
    },
  );
}

function readFailure(error: NodeJS.ErrnoException, path: string): EngramError {
  return new EngramError(
    error.code === 'ENOENT' ? 'invalid_argument' : 'precondition_failed',
    error.code === 'ENOENT' ? `There is no ${path}.` : `${path} cannot be read: ${error.message}.`,
    { hint: '`engram backup list` shows the backups that this node has.', cause: error },
  );
}
