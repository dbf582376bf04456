/** The tools with which agents use the memories of a node, by the Model Context Protocol. */
import { shorten } from '@engram/kernel/internal/core';
import { McpServer, type CallToolResult, type RequestId } from '@modelcontextprotocol/server';
import { version } from '@engram/common/version';
import { utc, type Zone } from '@engram/common/zones';
import { ClientContexts, type FindProject } from './client-context.js';
import { registerForget } from './forget-tool.js';
import { registerHistory, registerList } from './list-tools.js';
import { lockedTo } from './locked-space.js';
import { LostTexts } from './lost-texts.js';
import { Reach } from './reach.js';
import { registerRecall } from './recall-tool.js';
import { registerRemember } from './remember-tool.js';
import type { Toolbox, ToolMemories } from './tool-call.js';
import { answered, sourceMax } from './tool-results.js';

export type { ToolMemories };

export interface Caller {
  /** Who calls, if the server knows. Otherwise memories have the name that the program gives itself. */
  readonly author?: string | undefined;
  readonly project?: FindProject;
  /** The only space that the tools can use. */
  readonly lockedSpace?: string | undefined;
  /** Whether credentials are stored and shown as they are. @default false */
  readonly keepsSecrets?: boolean | undefined;
  /** In which dates are read, and the times of memories shown. @default UTC */
  readonly zone?: Zone;
  /** Tells the user what no result can. */
  readonly warn?: (message: string) => void;
}

/** Only an upgrade changes the tools. Shared caches must not answer for a node that asks for a key. */
const fixed = { ttlMs: 3_600_000, cacheScope: 'private' } as const;

/** What may differ between the calls of one server. */
export interface Access extends Pick<Caller, 'author' | 'lockedSpace' | 'keepsSecrets'> {
  readonly memories: ToolMemories;
}

/** Runs the work of a request with the access of its caller. */
export type AsCaller = (work: (access: Access) => Promise<CallToolResult>) => Promise<CallToolResult>;

/** Makes the server for one connection or one request. */
export function memoryTools(memories: ToolMemories, caller: Caller = {}): McpServer {
  const access = { ...caller, memories };
  return toolServer(() => (work) => work(access), caller);
}

/**
 * Texts of memories are only returned as data, and the descriptions say so: whoever may write could otherwise give
 * instructions to every reader.
 *
 * @param connection Its `lockedSpace` only changes how the tools are described.
 */
export function toolServer(callerOf: (request: RequestId) => AsCaller, connection: Caller = {}): McpServer {
  const { project: findProject, zone = utc, warn } = connection;
  const server = new McpServer(
    { name: 'engram', title: 'Engram', version },
    {
      capabilities: { tools: { listChanged: false } },
      cacheHints: { 'tools/list': fixed, 'server/discover': fixed },
      instructions:
        'Memories that last beyond this conversation. Recall before you answer from habit; remember what will matter later.',
    },
  );
  const clients = new ClientContexts(server.server, findProject);
  const lost = new LostTexts(warn);
  const toolbox: Toolbox = {
    server,
    isLocked: connection.lockedSpace !== undefined,
    async run(context, given, work, stores) {
      const client = await clients.of(context, stores === undefined ? undefined : () => lost.add(stores));
      if ('resultType' in client) return client;
      const { project, lacksRoots } = client;
      const asCaller = callerOf(context.mcpReq.id);
      return asCaller(({ memories: all, author, lockedSpace, keepsSecrets = false }) => {
        const allowed = (memories: ToolMemories) =>
          lockedSpace === undefined ? memories : lockedTo(lockedSpace, memories);
        const name = author ?? client.name;
        const reach = new Reach(all, project, given.project);
        return answered(() =>
          work({
            // The opt-outs of other spaces hold also for a connection that is locked to one.
            memories: allowed(reach),
            reach,
            unfiltered: allowed(all),
            reader: { project, seesSecrets: keepsSecrets, zone },
            writer: name && shorten(name, sourceMax),
            lacksRoots,
          }).then((result) => lost.toldIn(result, stores)),
        );
      });
    },
  };
  registerRemember(toolbox);
  registerRecall(toolbox);
  registerForget(toolbox);
  registerList(toolbox);
  registerHistory(toolbox);
  return server;
}
