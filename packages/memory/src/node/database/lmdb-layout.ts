import { endianness } from 'node:os';
import { EngramError } from '@engram/kernel';
import * as lmdb from 'lmdb';

/** What decides the layout of the pages that lmdb writes. */
interface Build {
  /** Of the C library. */
  readonly version: string;
  readonly arch: string;
  readonly byteOrder: string;
}

/** Read on use, because a bundle loads lmdb only when a store opens. */
function installed(): Build {
  const { major, minor, patch } = (lmdb as unknown as { version: Record<string, number> }).version ?? {};
  return { version: [major, minor, patch].join('.'), arch: process.arch, byteOrder: endianness() };
}

/** That of the lmdb which package.json names. With `LMDB_DATA_V1`, the same package builds an older one. */
const knownVersion = '0.9.90';

/**
 * The store reads lmdb's pages itself (`lmdb-pages.ts`), and would take any other layout for damage. So such a build is refused
 * before it touches a file.
 *
 * @throws EngramError `invalid_config`
 */
export function checkLmdbLayout({ version, arch, byteOrder }: Build = installed()): void {
  if (version === knownVersion && arch.endsWith('64') && byteOrder === 'LE') return;
  throw new EngramError('invalid_config', `the pages of LMDB ${version} on ${arch} have an unknown layout`, {
    hint: 'Install the version of lmdb that @engram/memory names, without overrides or LMDB_DATA_V1, and use a 64-bit Node.js. The store is unchanged.',
  });
}
