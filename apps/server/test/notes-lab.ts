/** A real node in this process, with a home directory for repositories and notes. */
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Client, InMemoryTransport } from '@modelcontextprotocol/client';
import { pino } from 'pino';
import { EngramClient } from '@engram/client';
import { clientMemories, memoryTools } from '@engram/agents/mcp';
import { projectOfAgent } from '@engram/cli/agents';
import { resolveConfig } from '@engram/cli/config';
import { run, type FakeCliOptions } from '@engram/cli/test/fake-cli';
import { startServer } from '../src/server.js';
import { quickFetch } from '@engram/api/test/quick-tier';
import { localZone } from '@engram/common/zones';

export type NotesLab = Awaited<ReturnType<typeof startNotesLab>>;

interface Listed {
  readonly id: string;
  readonly content: string;
  readonly when: string;
  readonly superseded?: boolean;
  readonly metadata?: Record<string, unknown>;
}

interface Shown {
  readonly id: string;
  readonly content: string;
  readonly other_project?: string;
}

interface ToolResult {
  readonly id: string;
  readonly memories: readonly Shown[];
  readonly similar?: readonly Shown[];
  readonly warning?: string;
  readonly next?: string;
  readonly missing?: string;
}

export async function startNotesLab(settings: Record<string, string> = {}) {
  const home = realpathSync(mkdtempSync(join(tmpdir(), 'engram-notes-')));
  const config = resolveConfig({
    env: { ENGRAM_NODE_DATA_DIR: join(home, 'data'), ...settings },
    flags: { httpPort: '0', grpcPort: '0' },
  });
  const server = await startServer(config, pino({ level: 'silent' }));
  const url = `http://${server.httpAddress}`;
  const clientOf = (space: string) => new EngramClient({ url, space, discover: true, fetch: quickFetch });
  const write = (path: string, text: string | Buffer): void => {
    mkdirSync(dirname(join(home, path)), { recursive: true });
    writeFileSync(join(home, path), text);
  };
  return {
    home,
    url,
    server,
    write,
    client: clientOf,
    repository: (path: string, remote?: string) =>
      write(`${path}/.git/config`, remote === undefined ? '' : `[remote "origin"]\n\turl = ${remote}\n`),
    engram: (argv: readonly string[], options: FakeCliOptions = {}) =>
      run(argv, { ...options, env: { ENGRAM_URL: url, HOME: home, USERPROFILE: home, ...options.env } }),
    /** An agent of the official SDK that works in a directory, and says so by a variable or by its roots. */
    async agent(
      space: string,
      directory: string,
      by: 'variable' | 'roots' = 'variable',
      isLocked = false,
      key?: string,
    ) {
      const env = {
        HOME: home,
        USERPROFILE: home,
        ...(by === 'variable' && { CLAUDE_PROJECT_DIR: join(home, directory) }),
      };
      const tools = memoryTools(clientMemories({ url, key, space, discover: true, fetch: quickFetch }), {
        ...(isLocked && { lockedSpace: space }),
        zone: localZone,
        project: (roots) => projectOfAgent(env, roots),
      });
      const client = new Client({ name: by, version: '1' }, { capabilities: { roots: {} } });
      client.setRequestHandler('roots/list', () => ({ roots: [{ uri: pathToFileURL(join(home, directory)).href }] }));
      const [near, far] = InMemoryTransport.createLinkedPair();
      await Promise.all([tools.connect(far), client.connect(near)]);
      const call = async (name: string, given: Record<string, unknown>) => {
        const { structuredContent, content, isError } = await client.callTool({ name, arguments: given });
        if (isError === true) throw new Error(JSON.stringify(content));
        return structuredContent as ToolResult;
      };
      const recall = async (query: string, more = {}) => (await call('recall', { query, ...more })).memories;
      return {
        call,
        recall,
        remember: (content: string, more = {}) => call('remember', { content, ...more }),
        texts: async (query: string, more = {}) => (await recall(query, more)).map(({ content }) => content),
      };
    },
    async list(space: string, after?: string): Promise<Listed[]> {
      const response = await quickFetch(
        `${url}/api/v1/memory?space=${space}&limit=1000${after ? `&cursor=${after}` : ''}`,
      );
      return response.ok ? ((await response.json()) as Listed[]) : [];
    },
    async close() {
      await server.close('the tests are done');
      rmSync(home, { recursive: true });
    },
  };
}
