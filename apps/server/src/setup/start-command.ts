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

/**
 * How a client starts `engram`, whatever its working directory and its PATH are: through npx, or this program with this Node.js.
 * On Windows npx is a batch file, which only a shell can start.
 */
export function startCommand(
  { npx, withModels }: { readonly npx: boolean; readonly withModels: boolean },
  args: readonly string[],
  platform: NodeJS.Platform,
): StartCommand {
  if (!npx) return { command: process.execPath, args: [programFile, ...args] };
  const program = withModels ? ['-p', '@engram/server', '-p', '@engram/embedder', 'engram'] : ['@engram/server'];
  const all = ['npx', '-y', ...program, ...args];
  return platform === 'win32' ? { command: 'cmd', args: ['/c', ...all] } : { command: 'npx', args: all.slice(1) };
}

/** The same as a line for the shell that runs the hooks of a client. */
export function shellLine({ command, args }: StartCommand, platform: NodeJS.Platform): string {
  const quote =
    platform === 'win32' ? (word: string) => `"${word}"` : (word: string) => `'${word.replaceAll("'", `'\\''`)}'`;
  return [command, ...args].map((word) => (/^[\w@%+=:,./-]+$/.test(word) ? word : quote(word))).join(' ');
}

/** Whether a part of a configuration starts this program, as `setup` or the documentation wrote it. */
export function startsEngram(configuration: unknown): boolean {
  return /@engram\/server\b|bin[\\/]+engram\.js\b/.test(JSON.stringify(configuration));
}
