import { homedir } from 'node:os';
import { join } from 'node:path';

/**
 * Replaces a leading `~` by the home directory: `~`, `~/x` and `~\x`. No shell does it for a path in a configuration
 * file, in `--flag=~/x`, or on Windows. `~user` and every other path stay as they are.
 */
export function expandHome(path: string, home: string = homedir()): string {
  if (path === '~') return home;
  if (path.startsWith('~/')) return join(home, path.slice(2));
  return path.startsWith('~\\') ? join(home, ...path.slice(2).split('\\')) : path;
}
