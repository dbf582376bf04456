/**
 * The `prepare` script of the root package. When npm packs the root, as it does for an install from git, this builds the server
 * and copies it to `dist/` with all its dependencies. So the installed package has the versions of the lock file and the add-ons
 * of this machine, runs no install script, and asks no registry for an `@engram` name. After `npm ci` it does nothing.
 * The container image runs it with `--copy`.
 */
import { execSync } from 'node:child_process';
import { existsSync, lstatSync, mkdirSync, readFileSync, realpathSync, rmSync, unlinkSync } from 'node:fs';
import { isAbsolute, join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';

const root = resolve(import.meta.dirname, '../..');

// Only when it packs a directory does npm put a plain path into this variable.
if (isAbsolute(process.env.npm_package_resolved ?? '') || process.argv[2] === '--copy') {
  undoGlobalLink();
  if (!existsSync(join(root, 'node_modules/.package-lock.json')))
    npm('ci --include=dev --include=optional --ignore-scripts --no-audit --no-fund');
  npm('run build');

  const { tsImport } = await import('tsx/esm/api');
  const copier = pathToFileURL(join(root, 'packages/agents/src/setup/copy-program.ts'));
  const { copyPackages, programPackages } = await tsImport(copier.href, import.meta.url);
  rmSync(join(root, 'dist'), { recursive: true, force: true });
  await copyPackages(programPackages(join(root, 'apps/server')), join(root, 'dist'));
}

/**
 * Before it packs a temporary clone, npm runs `npm install` there. Before npm 12 that inherits `--global`, so it installs no dependencies, and
 * replaces the directory that npm is about to fill with a link to the clone, which npm then deletes.
 *
 * It also collides with the backup that npm keeps of an older installation, before any script of ours runs: npm 11.19
 * deletes the backup. So docs/operations/upgrade.md upgrades through `npm pack`.
 */
function undoGlobalLink() {
  if (process.env.npm_config_global !== 'true' && process.env.npm_config_location !== 'global') return;
  const { name } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const lib = process.platform === 'win32' ? '' : 'lib';
  const installed = join(process.env.npm_config_global_prefix ?? '', lib, 'node_modules', name);
  const isLink = lstatSync(installed, { throwIfNoEntry: false })?.isSymbolicLink();
  if (!isLink || !existsSync(installed) || realpathSync(installed) !== realpathSync(root)) return;
  unlinkSync(installed);
  mkdirSync(installed);
}

/** Runs npm for this project, without the options that say what the outer npm installs, and where. */
function npm(args) {
  const outer =
    /^npm_(config_(global|location|prefix|local_prefix|omit|package|call|workspaces?|dry_run)|package_.*)$/i;
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !outer.test(name)));
  execSync(`npm ${args}`, {
    cwd: root,
    env: { ...env, NX_DAEMON: 'false', NX_TUI: 'false' },
    // The output of `npm pack --json` is on stdout.
    stdio: ['ignore', 2, 2],
  });
}
