import { shorten } from '@engram/kernel/internal/core';
import { unlessAborted } from '@engram/kernel/internal/node';
import { EngramClient } from '@engram/client';
import { serveStdio } from '@modelcontextprotocol/server/stdio';
import type { Logger } from 'pino';
import { modelRoles, type ModelNames } from '@engram/api/models/model-names';
import { Lines } from './lines.js';
import { clientMemories, memoryTools, type Caller } from '@engram/agents/mcp';
import { localZone } from '@engram/common/zones';
import { thisProgram } from './node-process.js';
import type { Settings } from './noted-models.js';
import { remoteFetch } from './pinned-fetch.js';
import { SharedNode } from './shared-node.js';

export interface StdioOptions extends Pick<Caller, 'lockedSpace' | 'keepsSecrets'> {
  /** A running node; without it, the node of the data directory. */
  readonly remote?:
    | { readonly url: string; readonly key: string | undefined; readonly ca?: string | undefined }
    | undefined;
  readonly dataDirectory: string;
  readonly space: string | undefined;
  readonly project: NonNullable<Caller['project']>;
  /** The models of a node that is started here. */
  readonly models: ModelNames;
  /** Further variables of its configuration. */
  readonly settings?: Settings;
  readonly log: Logger;
  /** Ends the connection. */
  readonly signal: AbortSignal;
  /** Ends it without a wait for responses, which nobody would get. */
  readonly outputLost: AbortSignal | undefined;
}

/** Agents wait a minute or less. It is longer than the search for a shared node, which knows better what went wrong. */
const timeoutMs = 25_000;

/**
 * Serves the tools on standard input and output, until the client closes them. Answers the first message before a node is there.
 */
export async function serveAgent({
  remote,
  dataDirectory,
  space,
  lockedSpace,
  keepsSecrets,
  project,
  models,
  settings,
  log,
  signal,
  outputLost,
}: StdioOptions): Promise<void> {
  const warn = (message: string): void => log.warn({}, message);
  const shared =
    remote === undefined
      ? new SharedNode({ dataDirectory, models, settings, warn, program: thisProgram() })
      : undefined;
  for (const role of modelRoles)
    if (remote && models[role] !== undefined)
      warn(`--${role} is ignored: the node at ${remote.url} has its own models.`);
  const tls = remote?.url.startsWith('https:') ? remoteFetch(remote.ca) : undefined;
  const options = {
    timeoutMs,
    ...(remote && { url: remote.url, key: remote.key }),
    ...(tls && { fetch: tls.fetch }),
    ...(shared && { fetch: shared.fetch }),
    ...(space !== undefined && { space }),
  };
  const memories = clientMemories(options);
  const lines = new Lines(warn);
  const connection = serveStdio(
    () => memoryTools(memories, { project, lockedSpace, keepsSecrets, zone: localZone, warn }),
    {
      transport: lines.transport,
      onerror: ({ message }) => log.warn({}, `a message was ignored: ${shorten(message, 300)}`),
    },
  );
  // The node is ready by the time of the first call.
  if (shared) void new EngramClient(options).spaces().catch(({ message }: Error) => warn(message));
  await unlessAborted(lines.ended(signal), outputLost).catch(() => undefined);
  await connection.close();
  tls?.close();
  await shared?.close();
}
