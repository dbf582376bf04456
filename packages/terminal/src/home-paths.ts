/** Lets `~` stand for the home directory in every path of the command line. Clients start `engram` without a shell that would do it. */
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { expandHome } from '@engram/kernel/internal/node';
import type { Command } from 'commander';
import { print, type Terminal } from './terminal.js';

/** An option or argument takes a path if the help calls its value one of these. */
const pathNames = /^(?:file|dir|directory|path|place|model|survey|plan)$/;

/** Those of the configuration are expanded where it is loaded. */
const pathVariables = [
  'ENGRAM_CA',
  'ENGRAM_NODE_DATA_DIR',
  'XDG_DATA_HOME',
  'XDG_CONFIG_HOME',
  'CODEX_HOME',
  'COPILOT_HOME',
  'CLAUDE_CONFIG_DIR',
  'CLAUDE_PROJECT_DIR',
  'CURSOR_PROJECT_DIR',
];

export function homeOf(env: Terminal['env']): string {
  return env[process.platform === 'win32' ? 'USERPROFILE' : 'HOME'] || homedir();
}

/** Where programs of a user keep their data on this system. */
export function userDirectory(env: Terminal['env']): string {
  if (process.platform === 'win32') return join(env['LOCALAPPDATA'] || join(homeOf(env), 'AppData/Local'), 'engram');
  if (process.platform === 'darwin') return join(homeOf(env), 'Library/Application Support/engram');
  return join(env['XDG_DATA_HOME'] || join(homeOf(env), '.local/share'), 'engram');
}

/** For files whose loss does no harm. */
export function cacheDirectory(env: Terminal['env']): string {
  return join(env['XDG_CACHE_HOME'] || env['LOCALAPPDATA'] || join(homeOf(env), '.cache'), 'engram');
}

export function withHomeExpanded(env: Terminal['env']): Terminal['env'] {
  const changed = pathVariables.filter((name) => env[name]?.startsWith('~'));
  // On Windows, only `process.env` itself ignores the case of names.
  if (changed.length === 0) return env;
  return { ...env, ...Object.fromEntries(changed.map((name) => [name, expandHome(env[name]!, homeOf(env))])) };
}

/** Expands the parsed options and arguments of a command, before it runs. */
export function expandPaths(command: Command, { env, stderr }: Terminal): void {
  const expand = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.map(expand);
    if (typeof value !== 'string') return value;
    const path = expandHome(value, homeOf(env));
    if (path !== value && existsSync(value))
      print(stderr, `warning: ${value} means ${path}. To use ${resolve(value)}, move it there or name it in full.`);
    return path;
  };
  for (const option of command.options) {
    const key = option.attributeName();
    const value: unknown = command.getOptionValue(key);
    if (value !== undefined && pathNames.test(/[<[](\w+)/.exec(option.flags)?.[1] ?? ''))
      command.setOptionValueWithSource(key, expand(value), command.getOptionValueSource(key));
  }
  for (const [at, argument] of command.registeredArguments.entries())
    if (pathNames.test(argument.name())) command.processedArgs[at] = expand(command.processedArgs[at]);
}
