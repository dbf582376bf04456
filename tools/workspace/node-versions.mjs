/** Installs other versions of Node, and other tools of the checks, from npm. They are kept until the next `npm ci`. */
import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { root } from './ensure-installed.mjs';

/**
 * @param {string} version as npm understands it: `22`, `24.15.0`
 * @returns {Promise<string>} the folder that holds the binary `node`
 */
export async function installNode(version) {
  return join(await installTool('node', version), 'node_modules/node/bin');
}

/** @returns {Promise<string>} a project that has the package as its dependency */
export async function installTool(name, version) {
  const directory = join(root, 'node_modules/.cache/engram-tools', `${name}-${version}`);
  const done = join(directory, 'installed');
  if (existsSync(done)) return directory;
  mkdirSync(directory, { recursive: true });
  // npm runs no installation script without permission. The script of such a tool selects the binary for this platform.
  writeFileSync(join(directory, 'package.json'), JSON.stringify({ private: true, allowScripts: { [name]: true } }));
  await promisify(execFile)('npm', ['install', '--no-audit', '--no-fund', '--loglevel=error', `${name}@${version}`], {
    cwd: directory,
    shell: process.platform === 'win32',
  });
  writeFileSync(done, '');
  return directory;
}
