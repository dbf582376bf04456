/**
 * Installs the dependencies if they are missing or older than the lock file. It runs before any installation, so it
 * uses only modules of Node.
 */
import { spawnSync } from 'node:child_process';
import { statSync } from 'node:fs';
import { join, resolve } from 'node:path';

export const root = resolve(import.meta.dirname, '../..');

const NODE_MIN = [20, 19];

/** @returns {void} ends the process with a clear message if it cannot continue */
export function ensureInstalled() {
  const [major = 0, minor = 0] = process.versions.node.split('.').map(Number);
  if (major < NODE_MIN[0] || (major === NODE_MIN[0] && minor < NODE_MIN[1])) {
    console.error(`Engram needs Node ${NODE_MIN.join('.')} or newer; this is ${process.version}.`);
    process.exit(1);
  }
  // npm records what it has installed. A record older than the lock file is out of date.
  const installed = modifiedAt(join(root, 'node_modules', '.package-lock.json'));
  const locked = modifiedAt(join(root, 'package-lock.json')) ?? 0;
  // The files of a ZIP from another time zone can be dated in the future.
  if (installed !== undefined && (installed >= locked || locked > Date.now())) return;
  console.log('Installing dependencies (npm ci) …');
  // The add-ons come prebuilt, so no package needs its install script.
  const { status } = spawnSync('npm ci --ignore-scripts --no-audit --no-fund --loglevel=error', {
    cwd: root,
    stdio: 'inherit',
    shell: true,
  });
  if (status !== 0) {
    console.error('npm ci failed; its message is above. Nothing was started.');
    process.exit(status ?? 1);
  }
}

/** @returns {number | undefined} milliseconds since 1970, undefined if the file does not exist */
function modifiedAt(file) {
  return statSync(file, { throwIfNoEntry: false })?.mtimeMs;
}

if (process.argv[1] === import.meta.filename) ensureInstalled();
