import { isUtf8 } from 'node:buffer';
import { once } from 'node:events';
import { Readable } from 'node:stream';
import { setTimeout as pause } from 'node:timers/promises';
import { parseJSONRPCMessage, type RequestId } from '@modelcontextprotocol/server';
import { StdioServerTransport } from '@modelcontextprotocol/server/stdio';
import { parseKeepingIntegers } from '@engram/common/exact-json';
import { splitLines } from '@engram/common/split-lines';
import { wellFormedJson } from '@engram/common/well-formed-json';
import { noBatches, rpcErrorCodes, withObjectArguments } from '@engram/agents/mcp';

/** What a node accepts by default. */
const messageBytesMax = 4 * 1_048_576;
const finishMsMax = 10_000;
const lookEveryMs = 10;

/**
 * The messages on standard input and output. Left to itself, the SDK ends the connection at a message of 10 MiB, and drops the answers that
 * are missing when the input ends, although their memories are stored.
 */
export class Lines {
  readonly transport: StdioServerTransport;
  readonly #input: Readable;
  /** The ids of requests without an answer. */
  readonly #open = new Set<unknown>();

  constructor(warn: (message: string) => void) {
    this.#input = Readable.from(this.#read(warn));
    this.transport = new StdioServerTransport(this.#input);
    const send = this.transport.send.bind(this.transport);
    this.transport.send = async (message) => {
      await send(JSON.parse(wellFormedJson(JSON.stringify(message))) as typeof message);
      if (!('method' in message)) this.#open.delete(message.id);
    };
  }

  /** Resolves after the end of the input or the signal, when the calls that have begun are answered or have had their time. */
  async ended(signal: AbortSignal): Promise<void> {
    await once(this.#input, 'close', { signal }).catch(() => this.#answered());
  }

  async *#read(warn: (message: string) => void): AsyncGenerator<Buffer> {
    const refuse = (message: string, id?: RequestId, code: number = rpcErrorCodes.invalidRequest): Promise<void> => {
      warn(message);
      return this.transport.send({
        jsonrpc: '2.0',
        ...(id !== undefined && { id }),
        error: { code, message },
      });
    };
    for await (const { bytes } of splitLines(process.stdin, messageBytesMax)) {
      if (bytes === undefined) {
        await refuse(`a message of more than ${messageBytesMax} bytes was refused; send a shorter text`);
        continue;
      }
      const text = bytes.toString().trim();
      if (text === '') continue;
      const message = parsed(text);
      if (message === undefined)
        await refuse('a line is not valid JSON; send one message per line', undefined, rpcErrorCodes.parseError);
      else if (Array.isArray(message)) await refuse(`${noBatches.message}. ${noBatches.hint}`);
      else if (!isUtf8(bytes)) await refuse('the message is not UTF-8; encode it as UTF-8', idOf(message));
      else {
        const read = await withObjectArguments(message);
        const line = lineOf(read);
        if (line === undefined) await refuse('the message is nested too deeply', idOf(message));
        else if (!isMessage(read)) await refuse('a line is not a valid message of JSON-RPC 2.0', requestIdOf(message));
        else {
          this.#note(read);
          yield line;
        }
      }
    }
    await this.#answered();
  }

  #note(message: unknown): void {
    const { method, params } = Object(message) as { method?: unknown; params?: { requestId?: unknown } | null };
    const id = idOf(message);
    if (method === 'notifications/cancelled') this.#open.delete(params?.requestId);
    else if (typeof method === 'string' && /^(initialize|tools\/)/.test(method) && id !== undefined) this.#open.add(id);
  }

  async #answered(): Promise<void> {
    for (let waitedMs = 0; this.#open.size > 0 && waitedMs < finishMsMax; waitedMs += lookEveryMs)
      await pause(lookEveryMs);
  }
}

/** Undefined for a line that is not JSON. */
function parsed(text: string): unknown {
  try {
    return parseKeepingIntegers(text);
  } catch {
    return undefined;
  }
}

/** The SDK would skip any other value, and leave its sender waiting. */
function isMessage(value: unknown): boolean {
  try {
    parseJSONRPCMessage(value);
    return true;
  } catch {
    return false;
  }
}

/** The id of a response belongs to a request of the server, so an error must not carry it. */
function requestIdOf(message: unknown): RequestId | undefined {
  const { result, error } = Object(message) as { result?: unknown; error?: unknown };
  return result === undefined && error === undefined ? idOf(message) : undefined;
}

/** Undefined for a message that overflows the stack of `JSON.stringify`. */
function lineOf(message: unknown): Buffer | undefined {
  try {
    return Buffer.from(`${JSON.stringify(message)}\n`);
  } catch {
    return undefined;
  }
}

function idOf(message: unknown): RequestId | undefined {
  const { id } = Object(message) as { id?: unknown };
  return typeof id === 'string' || typeof id === 'number' ? id : undefined;
}
