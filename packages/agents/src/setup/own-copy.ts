/**
 * A copy of the running Engram that all clients of a user start. Each build has a directory of its own, so that an upgrade changes no
 * file of a node that runs.
 */
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { removePath, replaceFile } from '@engram/kernel/internal/node';
import { version } from '@engram/common/version';
import { copyPackages, programDigest, programPackages } from './copy-program.js';

export interface OwnCopy {
  readonly directory: string;
  readonly script: string;
  readonly isInstalled: boolean;
  install(): Promise<void>;
}

/** @param program The directory of the package `@engram/server`. */
export function ownCopy(userDirectory: string, program: string): OwnCopy {
  const packages = programPackages(program);
  const directory = join(userDirectory, 'program', `${version}-${programDigest(packages)}`);
  const script = join(directory, 'node_modules/@engram/server/bin/engram.js');
  return {
    directory,
    script,
    isInstalled: existsSync(script),
    async install() {
      // Agents refuse a data directory that others may change.
      await mkdir(dirname(directory), { recursive: true, mode: 0o700 });
      // The copy gets its name when it is complete, so an interrupted one is never started.
      const partial = await mkdtemp(`${directory}.partial-`);
      try {
        await copyPackages(packages, partial);
        // Another setup may have finished first.
        if (existsSync(script)) return;
        await removePath(directory, { recursive: true, force: true });
        await replaceFile(partial, directory);
      } finally {
        await removePath(partial, { recursive: true, force: true });
      }
    },
  };
}
