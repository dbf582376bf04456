/** The npm packages of the peers. They take 600 MB, so `npm ci` leaves them out and `npm run bench -- --install` adds them. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';

export const packagesDirectory = resolve(import.meta.dirname, '../../../.cache/bench-peers');

export const versions = {
  pg: '8.23.1',
  'better-sqlite3': '12.6.2',
  '@lancedb/lancedb': '0.37.1',
  'apache-arrow': '18.1.0',
  hashring: '3.2.0',
  yjs: '13.6.27',
  '@automerge/automerge': '3.5.0',
};

export const requirePackage = createRequire(join(packagesDirectory, 'package.json'));

export function missingPackage(name: keyof typeof versions): string | undefined {
  const manifest = join(packagesDirectory, 'node_modules', name, 'package.json');
  return existsSync(manifest) && (requirePackage(manifest) as { version: string }).version === versions[name]
    ? undefined
    : `${name} ${versions[name]} is not installed (npm run bench -- --install)`;
}

export function installPackages(names = Object.keys(versions) as (keyof typeof versions)[]): void {
  const home = join(packagesDirectory, 'home');
  mkdirSync(home, { recursive: true });
  const npm = (args: readonly string[], env: NodeJS.ProcessEnv): unknown =>
    execFileSync('npm', [...args, '--prefix', packagesDirectory], { stdio: ['ignore', 2, 2], env });
  const pinned = names.map((name) => `${name}@${versions[name]}`);
  npm(
    ['install', '--ignore-scripts', '--no-audit', '--no-fund', '--prefer-offline', '--save-exact', ...pinned],
    process.env,
  );
  if (!names.includes('better-sqlite3')) return;
  if (existsSync(join(packagesDirectory, 'node_modules/better-sqlite3/build/Release/better_sqlite3.node'))) return;
  // The only install script that runs. With the headers of this Node it compiles SQLite without a download.
  const node = resolve(process.execPath, '../..');
  const offline = existsSync(join(node, 'include/node')) && {
    npm_config_nodedir: node,
    npm_config_build_from_source: 'true',
  };
  npm(['rebuild', 'better-sqlite3'], { PATH: process.env['PATH'], HOME: home, ...offline });
}
