/**
 * Writes that go around the page cache. Filling it with a gigabyte takes a second of CPU time, or five in a virtual machine that
 * gives its free pages back to the host, and pushes out the pages of the store.
 */
import { constants } from 'node:fs';
import { open, type FileHandle } from 'node:fs/promises';

/** Only Linux has the flag. */
const directFlag: number | undefined = constants.O_DIRECT;

/** A direct write must begin at a page of RAM, as V8's resizable buffers do. */
export function alignedBytes(length: number): Uint8Array {
  return new Uint8Array(new ArrayBuffer(length, { maxByteLength: length }), 0, length);
}

/** Opens a file that exists. Undefined where its file system has no direct writes. */
export async function openDirect(path: string): Promise<FileHandle | undefined> {
  if (directFlag === undefined) return undefined;
  return open(path, constants.O_WRONLY | directFlag).catch(() => undefined);
}

/**
 * Returns how many bytes it has written. The system takes only whole blocks. An ordinary write must follow for the rest, and reports
 * what is wrong with the disk.
 */
export async function writeDirect(file: FileHandle, bytes: Uint8Array, position: number): Promise<number> {
  const result = await file.write(bytes, 0, bytes.length, position).catch(() => undefined);
  return result?.bytesWritten ?? 0;
}
