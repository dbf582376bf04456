import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { EngramError } from '@engram/kernel';
import { fileIdentity, retryWhileBusy } from '@engram/kernel/internal/node';

/** Where a command on the machine of a node finds the node, and the key of that machine. */
export interface LocalAccess {
  /** URL of the node. */
  readonly url: string;
  readonly key: string;
  /** The certificate of the node, if it wants TLS. */
  readonly certificate_file?: string;
  /** The {@link identityOf} its data directory. Nodes of release 38f1757c do not write it. */
  readonly directory_id?: string;
  /** The process of the node. */
  readonly pid?: number;
  /** Its models. */
  readonly embedder?: string;
  readonly reranker?: string;
}

/** The file of a running node that wants keys. Only the user of the node can read it. */
export function localAccessFile(dataDirectory: string): string {
  return join(dataDirectory, 'local-access.json');
}

/** The same for every path that leads to a directory, and another for a copy of it. Undefined if there is none. */
export function identityOf(directory: string): Promise<string | undefined> {
  return stat(directory, { bigint: true }).then(fileIdentity, () => undefined);
}

export async function isSameDirectory(one: string, other: string): Promise<boolean> {
  const identity = await identityOf(one);
  return identity !== undefined && identity === (await identityOf(other));
}

/**
 * Undefined when no node that wants keys has run with this data directory. A copy of a directory has the file of the original, so
 * callers check whose node it names before they use it.
 */
export async function readLocalAccess(dataDirectory: string): Promise<LocalAccess | undefined> {
  const path = localAccessFile(dataDirectory);
  try {
    // An administrator may use the nodes of others.
    if ((process.getuid?.() ?? 0) !== 0 && (await stat(path)) && !(await isOwn(path)))
      throw new EngramError('forbidden', `${path} belongs to another user, or others may change it.`, {
        hint: 'Name the data directory of a node of your own, or a node with --url.',
      });
    return JSON.parse(await retryWhileBusy(() => readFile(path, 'utf8'))) as LocalAccess;
  } catch (cause) {
    if (cause instanceof EngramError) throw cause;
    const { code } = cause as NodeJS.ErrnoException;
    // A power failure can leave the file empty.
    if (code === 'ENOENT' || code === 'ENOTDIR' || cause instanceof SyntaxError) return undefined;
    throw new EngramError('unavailable', `The key of this machine cannot be read from ${path}.`, {
      hint: 'Run the command as the user of the node, or send a key with --api-key-file or ENGRAM_KEY.',
      cause,
    });
  }
}

/**
 * Whether a file or directory is that of the present user, and nobody else can change it. In a directory of somebody else, the file above
 * could lead to a server that pretends to be the node.
 *
 * @param forbidden The permissions that it must not have.
 */
export async function isOwn(path: string, forbidden = 0o022): Promise<boolean> {
  const own = process.getuid?.();
  const found = await stat(path).catch(() => undefined);
  return found !== undefined && (own === undefined || (found.uid === own && (found.mode & forbidden) === 0));
}
