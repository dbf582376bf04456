import { once } from 'node:events';
import { Readable } from 'node:stream';
import { setTimeout as pause } from 'node:timers/promises';
import { EngramClient } from '@engram/client';
import { serveStdio, StdioServerTransport } from '@modelcontextprotocol/server/stdio';
import type { Logger } from 'pino';
import { splitLines } from '../cli/import-lines.js';
import { modelRoles, type ModelNames } from '../embedding/model-names.js';
import { memoryTools, type ToolMemories } from './memory-tools.js';
import { thisProgram } from './node-process.js';
import type { Settings } from './noted-models.js';
import { SharedNode } from './shared-node.js';

export interface StdioOptions {
  /** A running node; without it, the node of the data directory. */
  readonly remote?: { readonly url: string; readonly key: string | undefined } | undefined;
  readonly dataDirectory: string;
  readonly space: string | undefined;
  /** The models of a node that is started here. */
  readonly models: ModelNames;
  /** Further variables of its configuration. */
  readonly settings?: Settings;
  readonly log: Logger;
  /** Ends the connection. */
  readonly signal: AbortSignal;
}

/** Agents wait a minute or less. It is longer than the search for a shared node, which knows better what went wrong. */
const timeoutMs = 25_000;
/** Calls that have begun are finished when the client has closed its side. */
const finishMsMax = 10_000;
/** What a node accepts by default. The SDK ends the connection at 10 MiB. */
const messageBytesMax = 4 * 1_048_576;

/**
 * Serves the tools on standard input and output, until the client closes them. Answers the first message before a node is there.
 */
export async function serveAgent({
  remote,
  dataDirectory,
  space,
  models,
  settings,
  log,
  signal,
}: StdioOptions): Promise<void> {
  const warn = (message: string): void => log.warn({}, message);
  const shared =
    remote === undefined
      ? new SharedNode({ dataDirectory, models, settings, warn, program: thisProgram() })
      : undefined;
  for (const role of remote === undefined ? [] : modelRoles)
    if (models[role] !== undefined) warn(`--${role} is ignored: the node at ${remote!.url} has its own models.`);
  const client = new EngramClient({
    timeoutMs,
    ...(remote && { url: remote.url, key: remote.key }),
    ...(shared && { fetch: shared.fetch }),
    ...(space !== undefined && { space }),
  });
  const calls = new Set<Promise<unknown>>();
  const noted = <Result>(call: Promise<Result>): Promise<Result> => {
    calls.add(call);
    void call.catch(() => undefined).finally(() => calls.delete(call));
    return call;
  };
  const memories: ToolMemories = {
    remember: (...given) => noted(client.remember(...given)),
    forget: (...given) => noted(client.forget(...given)),
    recall: (...given) => client.recall(...given),
    list: (...given) => client.list(...given),
    get: (...given) => client.get(...given),
    history: (...given) => client.history(...given),
  };
  const input = Readable.from(messagesOf(process.stdin, warn));
  const ended = once(input, 'close', { signal });
  const connection = serveStdio(() => memoryTools(memories), {
    transport: new StdioServerTransport(input),
    onerror: ({ message }) => log.warn({}, `a message was ignored: ${message.slice(0, 300)}`),
  });
  // The node is ready by the time of the first call.
  if (shared) void client.spaces().catch(({ message }: Error) => warn(message));
  await ended.catch(() => undefined);
  await Promise.race([Promise.allSettled(calls), pause(finishMsMax)]);
  await connection.close();
  await shared?.close();
}

/** The lines of the client. One that is too long is refused; its id is not known. */
async function* messagesOf(input: AsyncIterable<Buffer>, warn: (message: string) => void): AsyncGenerator<Buffer> {
  for await (const { bytes } of splitLines(input, messageBytesMax)) {
    if (bytes !== undefined) {
      yield Buffer.concat([bytes, Buffer.from('\n')]);
      continue;
    }
    const message = `a message of more than ${messageBytesMax} bytes was refused; send a shorter text`;
    warn(message);
    process.stdout.write(`${JSON.stringify({ jsonrpc: '2.0', error: { code: -32_600, message } })}\n`);
  }
}
