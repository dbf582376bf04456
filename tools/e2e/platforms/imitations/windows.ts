/** A preload that gives Node on Linux the rules of Windows, as libuv 1.46 (Node 20) applies them. Paths keep their POSIX form. */
import childProcess from 'node:child_process';
import { constants, type Stats } from 'node:fs';
import { join, resolve } from 'node:path';
import {
  attempt,
  imitate,
  lockOpened,
  onCall,
  onDescriptorCall,
  onFileCall,
  onPath,
  real,
  refuseUdpBind,
  scratch,
  systemError,
} from './intercept.js';

/** UV_FS_O_EXLOCK */
const unshared = 0x1000_0000;
/** Linux opens no directory for writing. One that was asked for so is opened for reading, and marked by this flag. */
const writableDirectory = constants.O_DIRECTORY;

interface Held {
  /** Ends in ` (deleted)` if it was. */
  readonly path: string;
  /** Whether others may open it, and delete or move it. */
  readonly shares: 'all' | 'no deletion' | 'nothing';
}

/** The open files and the working directories of all processes of the test. */
function held(): Held[] {
  return real.readdirSync(join(scratch, 'processes')).flatMap((pid) => {
    const descriptors = attempt(() => real.readdirSync(`/proc/${pid}/fd`)) ?? [];
    return ['cwd', ...descriptors.map((fd) => `fd/${fd}`)].flatMap((link): Held[] => {
      const path = attempt(() => real.readlinkSync(`/proc/${pid}/${link}`));
      if (path?.startsWith(scratch) !== true) return [];
      const info = attempt(() => real.readFileSync(`/proc/${pid}/${link.replace('fd', 'fdinfo')}`, 'utf8')) ?? '';
      // lmdb opens its files by itself, without FILE_SHARE_DELETE.
      const isPinned = link === 'cwd' || path.endsWith('.mdb');
      return [{ path, shares: info.includes('OFDLCK') ? 'nothing' : isPinned ? 'no deletion' : 'all' }];
    });
  });
}

const isWithin = (path: string, directory: string): boolean => `${path}/`.startsWith(`${directory}/`);
const isDirectory = (path: string): boolean => attempt(() => real.statSync(path).isDirectory()) ?? false;
const flagsOf = (fd: number): number =>
  Number.parseInt(/^flags:\s*(\d+)/m.exec(real.readFileSync(`/proc/self/fdinfo/${fd}`, 'utf8'))![1]!, 8);

// Opening.
onFileCall('open', (args) => {
  const [path, flags] = args;
  if (flags === 'r+' && isDirectory(String(path))) args[1] = writableDirectory;
  if (typeof flags !== 'number' || (flags & unshared) === 0) return undefined;
  if (held().some((file) => file.path === resolve(String(path)))) throw systemError('EBUSY', 'open', path);
  args[1] = flags & ~unshared;
  return (opened) => {
    if (!lockOpened(opened)) throw systemError('EBUSY', 'open', path);
  };
});
onPath((path, call) => {
  if (!path.startsWith(scratch) || !/^(open|\w+File)$/.test(call)) return;
  for (const file of held()) {
    if (file.path === path && file.shares === 'nothing') throw systemError('EBUSY', 'open', path);
    // A deleted file keeps its name until its last handle is closed.
    if (file.path === `${path} (deleted)` && !real.existsSync(path)) throw systemError('EPERM', 'open', path);
  }
});

// Names.
onPath((path, call) => {
  const names = path.startsWith(scratch) ? path.slice(scratch.length).split('/') : [];
  const isIllegal = (name: string) => /[<>:"|?*\\]|[. ]$|^(con|prn|aux|nul|com\d|lpt\d)(\.|$)/i.test(name);
  if (path.startsWith('/dev/') || names.some(isIllegal)) throw systemError('ENOENT', call, path);
});

// FlushFileBuffers needs the right to write, and a handle that appends has not the right to change the length.
function needsWriting(fd: number): void {
  if ((flagsOf(fd) & (constants.O_WRONLY | constants.O_RDWR | writableDirectory)) === 0)
    throw systemError('EPERM', 'fsync');
}
onDescriptorCall('fsync', 'sync', needsWriting);
onDescriptorCall('fdatasync', 'datasync', needsWriting);
onDescriptorCall('ftruncate', 'truncate', (fd) => {
  if ((flagsOf(fd) & constants.O_APPEND) !== 0) throw systemError('EPERM', 'ftruncate');
});

// Moving and deleting.
onFileCall('rename', (args) => {
  const [from, to] = args.slice(0, 2).map((path) => resolve(String(path))) as [string, string];
  const files = held();
  if (files.some(({ path, shares }) => path === from && shares !== 'all')) throw systemError('EBUSY', 'rename', from);
  if (isDirectory(to) || files.some(({ path }) => path === to || path.startsWith(`${from}/`)))
    throw systemError('EPERM', 'rename', from);
});
for (const call of ['unlink', 'rm', 'rmdir'])
  onFileCall(call, ([given]) => {
    const target = resolve(String(given));
    const inside = held().filter(({ path }) => isWithin(path, target));
    if (inside.some(({ shares }) => shares !== 'all')) throw systemError('EBUSY', call, target);
    if (inside.some(({ path }) => path !== target)) throw systemError('ENOTEMPTY', call, target);
  });

// No modes, no owners, and no symbolic links without a privilege.
for (const call of ['stat', 'lstat', 'fstat'])
  onFileCall(call, () => (stats: Stats | undefined) => {
    if (typeof stats?.mode !== 'number') return;
    Object.assign(stats, { uid: 0, gid: 0, mode: (stats.mode & ~0o777) | (stats.mode & 0o200 ? 0o666 : 0o444) });
  });
onFileCall('symlink', ([, path]) => {
  throw systemError('EPERM', 'symlink', path);
});
for (const name of ['getuid', 'geteuid', 'getgid', 'getegid']) Object.assign(process, { [name]: undefined });

// A signal from another process ends its target at once. There are no others, and no groups of processes.
function terminating(args: unknown[], at: number): void {
  const signal = args[at] ?? 'SIGTERM';
  if (signal === 0) return;
  if (!['SIGTERM', 'SIGINT', 'SIGQUIT', 'SIGKILL'].includes(signal as string)) throw systemError('ENOSYS', 'kill');
  args[at] = 'SIGKILL';
}
onCall(process, 'kill', (args) => {
  if ((args[0] as number) < 0) throw systemError('ESRCH', 'kill');
  terminating(args, 1);
});
onCall(childProcess.ChildProcess.prototype, 'kill', (args) => terminating(args, 0));

// npm is a batch file, and there is no POSIX shell.
for (const call of ['spawn', 'spawnSync', 'execFile', 'execFileSync'])
  onCall(childProcess, call, (args) => {
    if (/^(npm|npx|(\/bin\/)?(ba)?sh)$/.test(String(args[0]))) args[0] = `${String(args[0])}.exe`;
  });

refuseUdpBind((address) => /^(22[4-9]|23\d)\.|^ff/i.test(address));

imitate('win32');
