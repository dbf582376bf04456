/**
 * A copy of this version of Engram that all clients of a user start (docs/decisions/0057). Each version has a directory of its own, so
 * that an upgrade changes no file of a node that runs.
 */
import { existsSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { version } from '../version.js';
import { npmCommand, type StartCommand } from './start-command.js';

export interface OwnCopy {
  readonly directory: string;
  readonly script: string;
  /** Whether it has all that it needs. */
  readonly isInstalled: boolean;
  /** @param run Runs a command in a directory, and rejects if it fails. */
  install(run: (command: StartCommand, directory: string) => Promise<void>): Promise<void>;
}

/** @param withModels Whether it needs the package for models. One that it has stays in any case. */
export function ownCopy(userDirectory: string, withModels: boolean): OwnCopy {
  const directory = join(userDirectory, 'program', version);
  const script = join(directory, 'node_modules/@engram/server/bin/engram.js');
  const packages = ['server', ...(withModels ? ['embedder'] : [])];
  // npm may have been interrupted, so the files of a package are no proof.
  const doneFile = (name: string): string => join(directory, `${name}.installed`);
  return {
    directory,
    script,
    isInstalled: existsSync(script) && packages.every((name) => existsSync(doneFile(name))),
    async install(run) {
      // Agents refuse a data directory that others may change.
      await mkdir(directory, { recursive: true, mode: 0o700 });
      // Without it, npm would install into a project further up.
      if (!existsSync(join(directory, 'package.json')))
        await writeFile(join(directory, 'package.json'), '{"private":true}\n');
      const wanted = packages.map((name) => `@engram/${name}@${version}`);
      const options = ['--save-exact', '--no-audit', '--no-fund', '--loglevel=error'];
      await run(npmCommand('npm', ['install', ...options, ...wanted], process.platform), directory);
      for (const name of packages) await writeFile(doneFile(name), '');
    },
  };
}
