/**
 * One server of the SDK for the tool calls of many callers, because making a server costs more than most calls.
 *
 * It gets nothing but `tools/call`, and looks for no project, so no call leaves anything for the next. Each call has a number of
 * its own in the place of its id, by which it finds its access and its caller.
 */
import { inContextOfCaller } from '@engram/kernel/internal/node';
import type {
  JSONRPCMessage,
  JSONRPCRequest,
  JSONRPCResponse,
  RequestId,
  Transport,
} from '@modelcontextprotocol/server';
import { serveStdio } from '@modelcontextprotocol/server/stdio';
import { toolServer, type Access, type AsCaller } from './memory-tools.js';

interface OpenCall {
  readonly asCaller: AsCaller;
  readonly respond: (response: JSONRPCResponse) => void;
}

/** Its first call decides which revisions of the protocol it speaks: those up to 2025-11-25, or one later one. */
export class SharedServer {
  readonly #open = new Map<RequestId | undefined, OpenCall>();
  readonly #transport: Transport = {
    start: async () => undefined,
    close: async () => undefined,
    send: async (message) => this.#receive(message),
  };
  #calls = 0;

  constructor() {
    // This serves any transport, and is the only entry of the SDK that keeps a server for the later revisions.
    serveStdio(() => toolServer((number) => this.#open.get(number)!.asCaller), { transport: this.#transport });
  }

  call(request: JSONRPCRequest, access: Access): Promise<JSONRPCResponse> {
    return new Promise((resolve) => {
      const number = ++this.#calls;
      // The SDK takes messages from a queue, so a call would join the trace of the one before it.
      const asCaller: AsCaller = inContextOfCaller((work) => work(access));
      this.#open.set(number, { asCaller, respond: (response) => resolve({ ...response, id: request.id }) });
      this.#transport.onmessage!({ ...request, id: number });
    });
  }

  #receive(message: JSONRPCMessage): void {
    if ('method' in message) return;
    this.#open.get(message.id)?.respond(message);
    this.#open.delete(message.id);
  }
}
