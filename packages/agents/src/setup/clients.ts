/** Where each client has its configuration, and what `engram setup` writes there. */
import { homedir } from 'node:os';
import { posix, win32 } from 'node:path';
import { quoteCommand } from '@engram/kernel/internal/node';
import { UsageError } from '@engram/common/usage-error';
import type { ClientName } from './client-names.js';
import { hookEntry, serverEntry, type Entry } from './entries.js';
import { json } from './json-text.js';
import type { Part } from './part.js';
import type { StartCommand } from './start-command.js';
import type { Table } from './syntax.js';
import { toml, withoutComments } from './toml-text.js';

export interface Machine {
  readonly platform: NodeJS.Platform;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly exists: (file: string) => boolean;
  /** The names in a directory; none if it does not exist. */
  readonly list: (directory: string) => readonly string[];
}

/** What a client starts. */
export interface Programs {
  readonly server: StartCommand;
  /** Run when a session begins. Without it, no hook is written. */
  readonly reminder: StartCommand | undefined;
  /** Run for each prompt. Without it, no such hook is written. */
  readonly prompter?: StartCommand | undefined;
  /** Run when a conversation ends. Without it, no such hook is written. */
  readonly capturer?: StartCommand | undefined;
}

export interface Client {
  readonly title: string;
  /** What is left to do for the user. */
  readonly next: string;
  /** Whether a hook can add context to a prompt. That of Cursor can only refuse one. */
  readonly hasPromptHooks?: true;
  /** Whether a hook gets a transcript that names its project, and that `engram import` reads. */
  readonly hasTranscripts?: true;
  readonly parts: (machine: Machine, programs: Programs) => readonly Part[];
}

/** Seconds that a client waits for the hook. It waits eight for a node that starts, and as long for its answer. */
const timeout = 20;
/** A resumed session has its notes already. A compaction replaces them with a summary. */
const group = { matcher: 'startup|clear|compact' };
const sessionStart = ['hooks', 'SessionStart'];
/** The hook for prompts gives up after a second. This also covers a slow start of Node.js. */
const promptTimeout = 5;
/** Release 38f1757c wrote these comments around its tables, and deletes whatever is between them. */
const markers = ['engram setup: from here', 'engram setup: to here'];

export const clients: Readonly<Record<ClientName, Client>> = {
  'claude-code': {
    title: 'Claude Code',
    next: 'start a new session; /mcp shows the server',
    hasPromptHooks: true,
    hasTranscripts: true,
    parts: (machine, { server, reminder, prompter, capturer }) => {
      const { home, join } = placesOf(machine);
      const own = machine.env['CLAUDE_CONFIG_DIR'];
      // On Windows it uses Git Bash or PowerShell, and no line suits both. With `args` it uses no shell.
      const hookOf = (command: StartCommand | undefined): Table | undefined =>
        command && machine.platform === 'win32'
          ? { type: 'command', ...command, timeout }
          : commandHook(command, machine);
      return [
        jsonPart(join(own || home, '.claude.json'), serverEntry(['mcpServers'], { type: 'stdio', ...server })),
        jsonPart(
          join(own || join(home, '.claude'), 'settings.json'),
          hookEntry(sessionStart, hookOf(reminder), group),
          promptEntry(hookOf(prompter), {}),
          hookEntry(['hooks', 'SessionEnd'], hookOf(capturer), {}, 'end'),
        ),
      ];
    },
  },
  'claude-desktop': {
    title: 'Claude Desktop',
    next: 'quit Claude Desktop and start it again',
    parts: (machine, { server }) => {
      const [read, ...ignored] = desktopFiles(machine);
      return [
        jsonPart(read, serverEntry(['mcpServers'], { ...server })),
        ...ignored.map((file) => jsonPart(file, serverEntry(['mcpServers'], undefined))),
      ];
    },
  },
  cursor: {
    title: 'Cursor',
    next: 'start Cursor again, and see that the server is switched on under MCP in its settings',
    parts: (machine, { server, reminder }) => {
      const { home, join } = placesOf(machine);
      const hook = reminder && { command: line(reminder, machine), timeout };
      return [
        jsonPart(join(home, '.cursor', 'mcp.json'), serverEntry(['mcpServers'], { ...server })),
        {
          file: join(home, '.cursor', 'hooks.json'),
          syntax: { ...json, empty: '{\n  "version": 1\n}\n' },
          entries: [hookEntry(['hooks', 'sessionStart'], hook)],
        },
      ];
    },
  },
  vscode: {
    title: 'VS Code',
    next: 'open a new chat in agent mode, and trust the server when VS Code asks',
    hasPromptHooks: true,
    parts: (machine, { server, reminder, prompter }) => {
      const { home, settings, join } = placesOf(machine);
      const directory = machine.env['COPILOT_HOME'] || join(home, '.copilot');
      return [
        jsonPart(join(directory, 'mcp-config.json'), serverEntry(['mcpServers'], { type: 'stdio', ...server })),
        // Releases up to 0.8.0 wrote the server here, and VS Code forwards that entry too.
        jsonPart(join(settings, 'Code', 'User', 'mcp.json'), serverEntry(['servers'], undefined)),
        jsonPart(
          join(directory, 'hooks', 'engram.json'),
          hookEntry(sessionStart, commandHook(reminder, machine)),
          promptEntry(commandHook(prompter, machine)),
        ),
      ];
    },
  },
  codex: {
    title: 'Codex',
    next: 'start a new session, and allow the hook under /hooks: Codex runs no hook that you have not reviewed',
    hasPromptHooks: true,
    parts: (machine, { server, reminder, prompter }) => {
      const { home, join } = placesOf(machine);
      const directory = machine.env['CODEX_HOME'] || join(home, '.codex');
      const hooks = join(directory, 'hooks.json');
      const hook = commandHook(reminder, machine);
      const forPrompts = commandHook(prompter, machine);
      // Codex warns at each start if one directory has hooks in both files.
      const isInline = !machine.exists(hooks);
      return [
        {
          file: join(directory, 'config.toml'),
          syntax: toml,
          entries: [
            serverEntry(['mcp_servers'], { ...server }),
            hookEntry(sessionStart, isInline ? hook : undefined, group),
            promptEntry(isInline ? forPrompts : undefined, {}),
          ],
          tidy: (text) => withoutComments(text, markers),
        },
        ...(isInline ? [] : [jsonPart(hooks, hookEntry(sessionStart, hook, group), promptEntry(forPrompts, {}))]),
      ];
    },
  },
  opencode: {
    title: 'OpenCode',
    next: 'start OpenCode again; `opencode mcp list` shows the server',
    parts: (machine, { server }) => {
      const { home, join } = placesOf(machine);
      const directory = join(machine.env['XDG_CONFIG_HOME'] || join(home, '.config'), 'opencode');
      const [plain, commented] = [join(directory, 'opencode.json'), join(directory, 'opencode.jsonc')];
      // The form of version 1, which version 2 reads as well.
      const entry = serverEntry(['mcp'], { type: 'local', command: [server.command, ...server.args], enabled: true });
      // OpenCode reads both files. An entry in the one without comments may be older than the other file.
      if (!machine.exists(commented)) return [jsonPart(plain, entry)];
      return [jsonPart(commented, entry), jsonPart(plain, serverEntry(['mcp'], undefined))];
    },
  },
};

function jsonPart(file: string, ...entries: readonly Entry[]): Part {
  return { file, syntax: json, entries };
}

function promptEntry(hook: Table | undefined, groupSettings?: Table): Entry {
  return hookEntry(['hooks', 'UserPromptSubmit'], hook && { ...hook, timeout: promptTimeout }, groupSettings, 'prompt');
}

function commandHook(reminder: StartCommand | undefined, machine: Machine): Table | undefined {
  return reminder && { type: 'command', command: line(reminder, machine), timeout };
}

function line({ command, args }: StartCommand, { platform }: Machine): string {
  return quoteCommand([command, ...args], platform === 'win32' ? 'powershell' : 'sh');
}

/**
 * The file that Claude Desktop reads, then any that it ignores. Windows gives an MSIX package a directory of its own, whose files hide
 * those in %APPDATA%.
 */
function desktopFiles(machine: Machine): readonly [string, ...string[]] {
  const { home, settings, join } = placesOf(machine);
  const name = join('Claude', 'claude_desktop_config.json');
  const classic = join(settings, name);
  if (machine.platform !== 'win32') return [classic];
  const packages = join(machine.env['LOCALAPPDATA'] || join(home, 'AppData', 'Local'), 'Packages');
  const packaged = machine
    .list(packages)
    .filter((one) => /^Claude_[a-z\d]+$/i.test(one))
    .map((one) => join(packages, one, 'LocalCache', 'Roaming', name));
  const existing = packaged.filter((file) => machine.exists(file));
  const [file, other] = existing.length > 0 || machine.exists(classic) ? existing : packaged;
  if (other !== undefined)
    throw new UsageError(
      `Claude Desktop is installed twice, and may read ${file} or ${other}`,
      'Uninstall one, or add the server by hand as the documentation for agents shows.',
    );
  return file === undefined ? [classic] : [file, classic];
}

interface Places {
  readonly join: (...parts: string[]) => string;
  readonly home: string;
  /** Where desktop programs have their settings. */
  readonly settings: string;
}

function placesOf({ platform, env }: Machine): Places {
  const { join } = platform === 'win32' ? win32 : posix;
  const home = env[platform === 'win32' ? 'USERPROFILE' : 'HOME'] || homedir();
  if (platform === 'win32') return { join, home, settings: env['APPDATA'] || join(home, 'AppData', 'Roaming') };
  if (platform === 'darwin') return { join, home, settings: join(home, 'Library', 'Application Support') };
  return { join, home, settings: env['XDG_CONFIG_HOME'] || join(home, '.config') };
}
