/** Keeps what V8 compiled for the next process. The compile cache of Node.js leaves out the functions that are compiled at their first call. */
import {
  closeSync,
  fstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statfsSync,
  statSync,
  writeFileSync,
  type Stats,
} from 'node:fs';
import { join } from 'node:path';
import { Script } from 'node:vm';
import { crc32 } from 'node:zlib';

export interface CachedScript {
  readonly script: Script;
  /** Stores the code of the functions that have run so far, unless the cache has code. Returns a line for the log if it cannot. */
  readonly save: () => string | undefined;
}

/** Every build, version of Node.js and variant has a file of some megabytes. */
const filesMax = 24;
/** On a full disk, a node releases a few megabytes for forgets. The cache must not take them. */
const freeBytesMin = 32 * 2 ** 20;

/**
 * Compiles an ASCII file, with the code in `directory` if that is usable.
 *
 * @param variant separates the runs of one script that need different code
 */
export function compileCached(file: string, directory: string | undefined, variant: string): CachedScript {
  // No closure may refer to these megabytes, or `save` would keep them for the life of the process.
  const source = readFileSync(file);
  if (directory === undefined) return { script: compile(file, source), save: () => undefined };

  // Of the source V8 compares only the length. The code contains the path, for stack traces.
  const key = [source, `${file} ${variant}`].map((part) => crc32(part).toString(16));
  const entry = join(directory, [process.version, process.arch, ...key].join('-'));
  const code = read(directory, entry);
  const script = compile(file, source, code);
  let isSaved = code !== undefined && !script.cachedDataRejected;
  const save = () => {
    const fault = isSaved ? undefined : write(directory, entry, script);
    isSaved = true;
    return fault && `compiled code cannot be kept in ${directory}, so each start takes longer: ${fault}`;
  };
  return { script, save };
}

function compile(filename: string, source: Buffer, cachedData?: Buffer): Script {
  return new Script(source.toString('latin1'), { filename, ...(cachedData && { cachedData }) });
}

/** An entry is a checksum followed by the code. V8 does not verify the code, and would crash on a damaged one. */
function read(directory: string, entry: string): Buffer | undefined {
  let fd: number | undefined;
  try {
    fd = openSync(entry, 'r');
    if (!isOwn(statSync(directory)) || !isOwn(fstatSync(fd))) return undefined;
    const bytes = readFileSync(fd);
    const code = bytes.subarray(8);
    return bytes.readDoubleLE() === crc32(code) ? code : undefined;
  } catch {
    return undefined;
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}

/** Returns what has failed. */
function write(directory: string, entry: string, script: Script): string | undefined {
  try {
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    if (!isOwn(statSync(directory))) return 'another user can write to it';
    const { bavail, bsize } = statfsSync(directory);
    if (bavail * bsize < freeBytesMin) return 'its disk is almost full';
    const newestFirst = readdirSync(directory)
      .map((name) => join(directory, name))
      .map((path) => ({ path, written: statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0 }))
      .sort((a, b) => b.written - a.written);
    for (const { path } of newestFirst.slice(filesMax - 1)) rmSync(path, { force: true });

    const code = script.createCachedData();
    // Eight bytes keep the code aligned, so that V8 need not copy it.
    const checksum = Buffer.alloc(8);
    checksum.writeDoubleLE(crc32(code));
    const partial = `${entry}.${process.pid}`;
    writeFileSync(partial, Buffer.concat([checksum, code]), { mode: 0o600 });
    renameSync(partial, entry);
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

/** Whoever can write the cache can run code as this user. Windows has no modes, and protects the profile of a user. */
function isOwn({ uid, mode }: Stats): boolean {
  return process.geteuid === undefined || (uid === process.geteuid() && (mode & 0o022) === 0);
}
