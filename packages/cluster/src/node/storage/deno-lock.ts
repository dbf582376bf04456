/** The lock of the add-on, for Deno on Linux. Deno lacks a function that the add-on calls, which would end the process. */
import { fstatSync, statSync } from 'node:fs';
import { fileIdentity } from '@engram/kernel/internal/node';

interface Deno {
  dlopen(
    file: string,
    symbols: object,
  ): { readonly symbols: { fcntl(fd: number, command: number, lock: Uint8Array): number }; close(): void };
}

/** `F_OFD_GETLK`, `F_OFD_SETLK` and `F_WRLCK` of `fcntl.h`. */
const [getLock, setLock, writeLock] = [36, 37, 1];

/** Locks one byte of a file through Deno's own calls of C functions. Returns false if another holds it. */
export function lockByteOnDeno(fd: number, byte: number): boolean {
  const [ours, systems] = [fstatSync(fd, { bigint: true }), statSync(`/proc/self/fd/${fd}`, { bigint: true })];
  if (fileIdentity(ours) !== fileIdentity(systems)) throw new Error('this Deno hides the descriptors of files');
  const libc = (Reflect.get(globalThis, 'Deno') as Deno).dlopen('libc.so.6', {
    fcntl: { parameters: ['i32', 'i32', 'buffer'], result: 'i32' },
  });
  try {
    // `struct flock` of x64 and arm64: type, start and length.
    const lock = Buffer.alloc(32);
    lock.writeInt16LE(writeLock, 0);
    lock.writeBigInt64LE(BigInt(byte), 8);
    lock.writeBigInt64LE(1n, 16);
    if (libc.symbols.fcntl(fd, setLock, lock) === 0) return true;
    // Deno does not pass `errno` on. If the file can be asked for its locks, it was another's lock that stood in the way.
    if (libc.symbols.fcntl(fd, getLock, lock) === 0) return false;
    throw new Error('fcntl has failed');
  } finally {
    libc.close();
  }
}
