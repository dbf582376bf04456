import { realpathSync } from 'node:fs';
import { programFile } from '../program-file.js';

export interface StartCommand {
  readonly command: string;
  readonly args: readonly string[];
}

/** npx runs packages from a cache with a directory of this name. A user may clear it at any time. */
const keptByNpx = /[\\/]_npx[\\/]/;

export function runsUnderNpx(): boolean {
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

/** On Windows npm and npx are batch files, which only a shell can start. */
export function npmCommand(name: 'npm' | 'npx', args: readonly string[], platform: NodeJS.Platform): StartCommand {
  return platform === 'win32' ? { command: 'cmd', args: ['/c', name, ...args] } : { command: name, args };
}

/** Starts the published package through npx, which obeys the `.npmrc` and the `node_modules` of the working directory. */
export function npxCommand(withModels: boolean, args: readonly string[], platform: NodeJS.Platform): StartCommand {
  const program = withModels ? ['-p', '@engram/server', '-p', '@engram/embedder', 'engram'] : ['@engram/server'];
  return npmCommand('npx', ['-y', ...program, ...args], platform);
}
