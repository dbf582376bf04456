import { realpathSync } from 'node:fs';

export interface StartCommand {
  readonly command: string;
  readonly args: readonly string[];
}

/** npx runs packages from a cache with a directory of this name. A user may clear it at any time. */
const keptByNpx = /[\\/]_npx[\\/]/;

export function runsUnderNpx(programFile: string): boolean {
  return keptByNpx.test(programFile);
}

/** Links that stay when a package manager upgrades Node.js, and removes the file that they led to. */
const lastingNodes = ['/opt/homebrew/bin/node', '/usr/local/bin/node', '/home/linuxbrew/.linuxbrew/bin/node'];

/** Starts a script with this Node.js, whatever the working directory and the PATH of a client are. */
export function nodeCommand(script: string, args: readonly string[]): StartCommand {
  return { command: lastingNodes.find(isThisNode) ?? process.execPath, args: [script, ...args] };
}

function isThisNode(link: string): boolean {
  try {
    return realpathSync(link) === process.execPath;
  } catch {
    return false;
  }
}
