/**
 * `npm start`: one node on loopback with its data in ./data, the default. Arguments after `--` go to `engram start`.
 */
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { ensureInstalled, root } from './ensure-installed.mjs';

ensureInstalled();

// From source, so that a fresh clone needs no build.
const main = join(root, 'apps/server/src/main.ts');
const hooks = `--import=${new URL('typescript.mjs', import.meta.url)}`;
// The built program does the same in apps/server/bin/engram.js.
const args = ['--no-memory-reducer', hooks, main, 'start', ...process.argv.slice(2)];
const node = spawn(process.execPath, args, { cwd: root, stdio: 'inherit' });
// The terminal sends Ctrl-C to both processes. Other signals to this process are meant for the node and are passed on.
// On Windows only the console sends signals, and passing one on would end the node at once.
if (process.platform === 'win32') for (const signal of ['SIGINT', 'SIGBREAK', 'SIGHUP']) process.on(signal, () => {});
else for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => node.kill(signal));
// A signal sent to npm alone ends npm and its shell, but not this process. An orphaned node would keep its port.
const parent = process.ppid;
setInterval(() => isOrphan() && node.kill('SIGTERM'), 500).unref();
node.on('exit', (code, signal) => process.exit(code ?? (signal ? 1 : 0)));

/** Windows gives an orphan no new parent. */
function isOrphan() {
  if (process.platform !== 'win32') return process.ppid !== parent;
  try {
    return !process.kill(parent, 0);
  } catch (error) {
    return error.code === 'ESRCH';
  }
}
