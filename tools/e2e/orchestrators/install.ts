/** Installs the orchestrators into a cache. Each function returns a directory for the PATH. */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';

const cache = join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'engram-tests');
const kubernetes = {
  'kube-apiserver': 'kubernetes-server=1.34',
  kubectl: 'kubernetes-client=1.34',
  helm: 'kubernetes-helm',
  etcd: 'etcd',
  coredns: 'coredns',
};

export const installKubernetes = (): string => installFromConda('kubernetes', kubernetes);

export function installFromConda(directory: string, packageByProgram: Readonly<Record<string, string>>): string {
  const prefix = join(cache, directory);
  if (!Object.keys(packageByProgram).every((program) => existsSync(join(prefix, 'bin', program)))) {
    const conda = ['micromamba', 'mamba', 'conda'].find((name) => spawnSync(name, ['--version']).status === 0);
    if (!conda)
      throw new Error(
        `${Object.keys(packageByProgram).join(', ')} come from conda-forge. Install micromamba, mamba or conda.`,
      );
    const flags = ['--yes', '--quiet', '--override-channels', '--channel=conda-forge', `--prefix=${prefix}`];
    run(conda, 'create', ...flags, ...Object.values(packageByProgram));
  }
  return join(prefix, 'bin');
}

export function run(command: string, ...args: string[]): void {
  if (spawnSync(command, args, { stdio: 'inherit' }).status !== 0)
    throw new Error(`${command} ${args.join(' ')} has failed.`);
}
