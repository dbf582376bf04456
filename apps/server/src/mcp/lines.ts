import { once } from 'node:events';
import { Readable } from 'node:stream';
import { setTimeout as pause } from 'node:timers/promises';
import { StdioServerTransport } from '@modelcontextprotocol/server/stdio';
import { splitLines } from '../split-lines.js';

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
      await send(message);
      if (!('method' in message)) this.#open.delete(message.id);
    };
  }

  /** Resolves after the end of the input or the signal, when the calls that have begun are answered or have had their time. */
  async ended(signal: AbortSignal): Promise<void> {
    await once(this.#input, 'close', { signal }).catch(() => this.#answered());
  }

  async *#read(warn: (message: string) => void): AsyncGenerator<Buffer> {
    for await (const { bytes } of splitLines(process.stdin, messageBytesMax)) {
      if (bytes === undefined) {
        const message = `a message of more than ${messageBytesMax} bytes was refused; send a shorter text`;
        warn(message);
        // Its id is not known.
        await this.transport.send({ jsonrpc: '2.0', error: { code: -32_600, message } });
        continue;
      }
      const line = bytes.toString();
      this.#note(line);
      yield Buffer.from(`${line}\n`);
    }
    await this.#answered();
  }

  #note(line: string): void {
    try {
      const { method, id, params } = JSON.parse(line) as {
        method?: string;
        id?: unknown;
        params?: { requestId?: unknown };
      };
      if (method === 'notifications/cancelled') this.#open.delete(params?.requestId);
      else if (/^(initialize|tools\/)/.test(method ?? '') && (typeof id === 'string' || typeof id === 'number'))
        this.#open.add(id);
    } catch {
      // The SDK reports it.
    }
  }

  async #answered(): Promise<void> {
    for (let waitedMs = 0; this.#open.size > 0 && waitedMs < finishMsMax; waitedMs += lookEveryMs)
      await pause(lookEveryMs);
  }
}
