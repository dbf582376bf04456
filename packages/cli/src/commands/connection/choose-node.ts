/**
 * Which node a command for memories means if the user names none. There are two candidates: the memory of the user's agents, and a
 * node that runs here. No command picks one of two, because either choice may send private text to the wrong place.
 *
 * Operators' commands do not come here. For them the agents' memory is no candidate, or a health check would report on it while its
 * server is down. Nor do the hooks and `engram mcp`, for which it is the only one.
 */
import { once } from 'node:events';
import { connect } from 'node:net';
import { resolve } from 'node:path';
import { isSameDirectory } from '@engram/api/access/local-access';
import type { ApiClient } from '@engram/contract/client/api-client';
import { userDirectory } from '@engram/terminal/home-paths';
import type { RemoteOptions } from '@engram/terminal/remote-options';
import { harmless, print } from '@engram/terminal';
import { UsageError } from '@engram/common/usage-error';
import { isOfAgents } from '../../agents/own-certificate.js';
import type { Cli } from '../cli.js';
import { defaultUrl, nearbyDirectory, ownAccessIn, withClient } from './remote.js';

/**
 * When a command that finds no other node uses the agents' memory: if that `exists`, `always`, which may begin it, or `never`. The last
 * is for restores, because a script that runs one waits for its server.
 */
export type UseOfAgents = 'exists' | 'always' | 'never';

interface OtherNode {
  readonly description: string;
  /** What names it on the command line. */
  readonly option: string;
}

/** Whether an option or a variable says which node is meant. The agents' memory needs no key, so a key does too. */
export function namesNode({ env }: Cli, { url, dataDir, apiKeyFile }: RemoteOptions): boolean {
  const hasOption = [url, dataDir, apiKeyFile].some((value) => value !== undefined);
  return hasOption || ['ENGRAM_URL', 'ENGRAM_KEY', 'ENGRAM_NODE_DATA_DIR'].some((name) => env[name]);
}

/** Like `withClient`, for a command that reads or writes memories. */
export async function withMemories<T>(
  cli: Cli,
  options: RemoteOptions,
  action: (client: ApiClient) => Promise<T>,
): Promise<T> {
  return withClient(cli, await chooseNode(cli, options, 'exists'), action);
}

/**
 * Returns the options, with the agents' data directory if that is meant.
 *
 * @throws UsageError if both candidates exist
 */
export async function chooseNode<Options extends RemoteOptions>(
  cli: Cli,
  options: Options,
  use: UseOfAgents,
): Promise<Options> {
  if (namesNode(cli, options)) return options;
  const dataDir = userDirectory(cli.env);
  const hasAgents = await isOfAgents(dataDir);
  if (!hasAgents && use !== 'always') return options;
  const other = await otherNode(dataDir, options.timeout);
  if (other !== undefined && hasAgents)
    throw new UsageError(
      `this could mean the memories of your agents in ${dataDir}, or ${other.description}`,
      `Nothing was read or changed. Add --data-dir "${dataDir}" for your agents, or ${other.option} for the other.`,
    );
  if (other !== undefined || use === 'never') return options;
  // With --json, a script may parse standard error.
  if (options.json !== true) print(cli.stderr, harmless(`note: this uses the memories of your agents in ${dataDir}`));
  return { ...options, dataDir };
}

/** The node that `withClient` would call. */
async function otherNode(ofAgents: string, timeoutMs: number): Promise<OtherNode | undefined> {
  const isNearby = (await ownAccessIn(nearbyDirectory)) && !(await isSameDirectory(nearbyDirectory, ofAgents));
  if (isNearby)
    return { description: `the node of ${resolve(nearbyDirectory)}`, option: `--data-dir ${nearbyDirectory}` };
  if (await isClosed(new URL(defaultUrl), timeoutMs)) return undefined;
  return { description: `the node at ${defaultUrl}`, option: `--url ${defaultUrl}` };
}

/** Sends nothing, so a node that is starting, wants a key or is behind a tunnel counts as well. Only a refusal shows that there is none. */
async function isClosed({ hostname, port }: URL, timeoutMs: number): Promise<boolean> {
  const socket = connect(Number(port), hostname);
  try {
    await once(socket, 'connect', { signal: AbortSignal.timeout(timeoutMs) });
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ECONNREFUSED';
  } finally {
    socket.destroy();
  }
}
