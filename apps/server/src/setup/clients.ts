/**
 * Where each client has its configuration, and what `engram setup` writes there. Sources: the documentation of Claude Code, VS Code,
 * Codex and OpenCode on MCP servers and hooks, and for Cursor what its users publish (docs/agents.md).
 */
import { homedir } from 'node:os';
import { posix, win32 } from 'node:path';
import type { ClientName } from './client-names.js';
import type { Part } from './configuration-file.js';
import { jsonPart } from './json-part.js';
import { shellLine, type StartCommand } from './start-command.js';
import { withBlock, withoutBlock } from './toml-block.js';

export interface Machine {
  readonly platform: NodeJS.Platform;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly exists: (file: string) => boolean;
}

/** What a client starts. */
export interface Programs {
  readonly server: StartCommand;
  /** Run when a session begins. Without it, no hook is written. */
  readonly reminder: StartCommand | undefined;
}

export interface Client {
  readonly title: string;
  /** What is left to do for the user. */
  readonly next: string;
  readonly parts: (machine: Machine, programs: Programs) => readonly Part[];
}

/** Seconds that a client waits for the hook. It waits eight for a node that starts, and as long for its answer. */
const timeout = 20;
/** A resumed session has its notes already. */
const matcher = 'startup|clear';

export const clients: Readonly<Record<ClientName, Client>> = {
  'claude-code': {
    title: 'Claude Code',
    next: 'start a new session; /mcp shows the server',
    parts: (machine, { server, reminder }) => {
      const { home, join } = placesOf(machine);
      const own = machine.env['CLAUDE_CONFIG_DIR'];
      return [
        jsonPart(join(own || home, '.claude.json'), ['mcpServers', 'engram'], { type: 'stdio', ...server }),
        jsonPart(
          join(own || join(home, '.claude'), 'settings.json'),
          ['hooks', 'SessionStart', 0],
          reminder && { matcher, hooks: [{ type: 'command', command: line(reminder, machine), timeout }] },
        ),
      ];
    },
  },
  'claude-desktop': {
    title: 'Claude Desktop',
    next: 'quit Claude Desktop and start it again',
    parts: (machine, { server }) => {
      const { settings, join } = placesOf(machine);
      return [jsonPart(join(settings, 'Claude', 'claude_desktop_config.json'), ['mcpServers', 'engram'], server)];
    },
  },
  cursor: {
    title: 'Cursor',
    next: 'start Cursor again, and see that the server is switched on under MCP in its settings',
    parts: (machine, { server, reminder }) => {
      const { home, join } = placesOf(machine);
      return [
        jsonPart(join(home, '.cursor', 'mcp.json'), ['mcpServers', 'engram'], server),
        jsonPart(
          join(home, '.cursor', 'hooks.json'),
          ['hooks', 'sessionStart', 0],
          reminder && { command: line(reminder, machine), timeout },
          '{\n  "version": 1\n}\n',
        ),
      ];
    },
  },
  vscode: {
    title: 'VS Code',
    next: 'open a new chat in agent mode, and trust the server when VS Code asks',
    parts: (machine, { server, reminder }) => {
      const { home, settings, join } = placesOf(machine);
      return [
        jsonPart(join(settings, 'Code', 'User', 'mcp.json'), ['servers', 'engram'], { type: 'stdio', ...server }),
        jsonPart(
          join(home, '.copilot', 'hooks', 'engram.json'),
          ['hooks', 'SessionStart', 0],
          reminder && { type: 'command', command: line(reminder, machine), timeout },
        ),
      ];
    },
  },
  codex: {
    title: 'Codex',
    next: 'start a new session, and allow the hook under /hooks: Codex runs no hook that you have not reviewed',
    parts: (machine, { server, reminder }) => {
      const { home, join } = placesOf(machine);
      const directory = machine.env['CODEX_HOME'] || join(home, '.codex');
      const hooks = join(directory, 'hooks.json');
      const value = reminder && { matcher, hooks: [{ type: 'command', command: line(reminder, machine), timeout }] };
      // Codex warns at each start if one directory has hooks in both files.
      const isInline = !machine.exists(hooks);
      const tables = {
        mcp_servers: { engram: { ...server, args: [...server.args] } },
        ...(value && isInline && { hooks: { SessionStart: [value] } }),
      };
      return [
        {
          file: join(directory, 'config.toml'),
          add: (text = '') => withBlock(text, tables),
          remove: withoutBlock,
        },
        ...(isInline ? [] : [jsonPart(hooks, ['hooks', 'SessionStart', 0], value)]),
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
      const value = { type: 'local', command: [server.command, ...server.args], enabled: true };
      const path = ['mcp', 'engram'];
      // OpenCode reads both files. An entry in the one without comments may be older than the other file.
      if (machine.exists(commented)) return [jsonPart(commented, path, value), jsonPart(plain, path, undefined)];
      return [jsonPart(plain, path, value)];
    },
  },
};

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

function line(reminder: StartCommand, { platform }: Machine): string {
  return shellLine(reminder, platform);
}
