/**
 * How the processes of a directory reach its node: `local/socket`, in a directory that only its owner can enter. On Windows
 * that file has the name of a pipe, which is random, and to which only its owner and administrators can write.
 */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { chmod, mkdir, mkdtemp, open, readFile, rm, rmdir, stat, symlink, writeFile } from 'node:fs/promises';
import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { EngramError } from '@engram/kernel';
import { holderOf, lockFileName, replaceFile, type DirectoryGuard } from '@engram/kernel/internal/node';

/** The system cuts the path of a socket after about 100 bytes, silently. */
const folderBytesMax = 80;

/** Undefined if no node listens. */
export async function connectLocal(directory: string, platform = process.platform): Promise<Socket | undefined> {
  const folder = join(directory, 'local');
  const connectTo = async (path: string): Promise<Socket> => {
    const socket = connect({ path }).on('error', () => undefined);
    await once(socket, 'connect');
    return socket.unref();
  };
  try {
    if (platform === 'win32') return await connectTo(await readFile(join(folder, 'socket'), 'utf8'));
    return await withShortPath(folder, platform, (short) => connectTo(join(short, 'socket')));
  } catch (cause) {
    if (!['EACCES', 'EPERM'].includes((cause as NodeJS.ErrnoException).code ?? '')) return undefined;
    throw new EngramError('invalid_config', `This user may not use the directory ${directory}.`, {
      hint: `Run all its processes as one user, or give that user all its files: chown -R USER ${directory}`,
      cause,
    });
  }
}

/** Names the process that holds the directory, or has held it last. On Windows, a locked file cannot be read. */
export async function localHolder(directory: string, platform = process.platform): Promise<string | undefined> {
  if (platform !== 'win32') return holderOf(join(directory, lockFileName));
  const pipe = await readFile(join(directory, 'local', 'socket'), 'utf8').catch(() => '');
  return /pid-\d+/.exec(pipe)?.[0].replace('-', ' ');
}

/** The caller must have locked the directory. Resolves to a function that stops listening. */
export async function listenLocal(
  directory: string,
  accept: (socket: Socket) => void,
  platform = process.platform,
  guard?: DirectoryGuard,
): Promise<() => void> {
  const folder = join(directory, 'local');
  // Node.js deletes a socket's first name when it closes, and by then `socket` may be that of the next holder.
  const name = randomUUID().slice(0, 8);
  const server = createServer(accept).on('error', () => undefined);
  const listenAt = (path: string): Promise<unknown> => once(server.listen({ path, exclusive: true }), 'listening');
  guard?.check();
  try {
    await mkdir(folder, { recursive: true, mode: 0o700 });
    // A user who has come in through the group cannot change the mode.
    await chmod(folder, 0o700).catch(async (error: unknown) => {
      if ((await stat(folder)).mode & 0o007) throw error;
    });
    await guard?.share(folder);
    if (platform === 'win32') {
      const pipe = `\\\\.\\pipe\\engram-pid-${process.pid}-${randomUUID()}`;
      await listenAt(pipe);
      await writeFile(join(folder, name), pipe);
    } else await withShortPath(folder, platform, (short) => listenAt(join(short, name)));
    await guard?.share(join(folder, name));
    guard?.check();
    await replaceFile(join(folder, name), join(folder, 'socket'));
    return () => void server.close();
  } catch (cause) {
    server.close();
    throw new EngramError('invalid_config', `No socket can be made in ${folder}: ${(cause as Error).message}.`, {
      hint: 'Choose a directory on a disk of this machine. In a container, use a volume and not a folder shared with its host.',
      cause,
    });
  }
}

async function withShortPath<Result>(
  folder: string,
  platform: NodeJS.Platform,
  use: (short: string) => Promise<Result>,
): Promise<Result> {
  if (Buffer.byteLength(folder) <= folderBytesMax) return use(folder);
  if (platform === 'linux') {
    const handle = await open(folder, 'r');
    return use(`/proc/self/fd/${handle.fd}`).finally(() => handle.close());
  }
  const temporary = await mkdtemp('/tmp/engram-');
  const link = join(temporary, 'local');
  try {
    await symlink(folder, link);
    return await use(link);
  } finally {
    await rm(link, { force: true });
    await rmdir(temporary);
  }
}
