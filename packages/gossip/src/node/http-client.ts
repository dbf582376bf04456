import { Agent, request, type ClientRequest, type IncomingMessage, type OutgoingHttpHeaders } from 'node:http';
import { EngramError } from '@engram/kernel';
import { addressOption, framed } from '@engram/kernel/internal/node';
import type { Outcome } from '../core/contacts.js';
import { messageBytesMax } from '../core/map-messages.js';
import { ChannelClient, channelProtocol, startHeader } from './channel.js';
import { requestMs, type LinkOutcome } from './link.js';

export const path = '/gossip';
/** Release 0.9.0 responds to it with 404. */
export const realKindsPath = `${path}?kinds=real`;
/** In a response, says that the server upgrades connections. */
export const channelHeader = 'x-gossip-channel';
/** The kernel accepts a connection even for a process that is busy. If none is made in this time, no peer is there. */
const connectMs = 2_000;
/** By the code of the error. A reset can overtake the news that the connection was accepted. */
const outcomesOfConnecting: Partial<Record<string, Outcome>> = {
  ECONNREFUSED: 'absent',
  ENOTFOUND: 'absent',
  ECONNRESET: 'dropped',
};

export interface Response {
  readonly status: number;
  readonly body: Buffer;
  /** Whether it has the header with which a map marks its successes. */
  readonly isOfMap: boolean;
}

/** Sends the requests of a map: as HTTP at first, and over a channel once a peer has offered one. */
export class HttpClient {
  readonly #headersOf: () => OutgoingHttpHeaders;
  readonly #agent = new Agent({ keepAlive: true, maxSockets: 4 });
  /** By peer. Undefined while it is being opened, and after a proxy has refused it. */
  readonly #channels = new Map<string, ChannelClient | undefined>();
  #isClosed = false;

  constructor(headersOf: () => OutgoingHttpHeaders) {
    this.#headersOf = headersOf;
  }

  /** @param onLate Gets a response that comes after the call has given `unreachable`, as after a slow lookup of a name. */
  async send(
    to: string,
    sealed: Uint8Array,
    hasRealKinds: boolean,
    onLate: (response: Response) => void,
  ): Promise<Response | LinkOutcome> {
    const channel = this.#channels.get(to);
    if (!channel?.isOpen || (hasRealKinds && !channel.takesRealKinds))
      return this.#post(to, sealed, hasRealKinds, onLate);
    const body = await channel.request(sealed);
    return body ? { status: 200, body, isOfMap: true } : 'unanswered';
  }

  /** A kept connection would tie a name or a balanced address to the process that it first led to. */
  closeIdle(): void {
    for (const socket of Object.values(this.#agent.freeSockets).flat()) socket?.destroy();
    for (const [to, channel] of this.#channels) {
      if (channel && !channel.isIdle) continue;
      channel?.close();
      this.#channels.delete(to);
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#agent.destroy();
    for (const channel of this.#channels.values()) channel?.close();
  }

  #request(to: string, url: string, headers: OutgoingHttpHeaders): ClientRequest {
    const { host, port } = addressOption('peers', to);
    const all = { ...headers, ...this.#headersOf() };
    const sent = request({
      host,
      port,
      path: url,
      method: 'POST',
      headers: all,
      agent: this.#agent,
      timeout: requestMs,
    });
    return sent.on('timeout', () => sent.destroy());
  }

  #post(
    to: string,
    sealed: Uint8Array,
    hasRealKinds: boolean,
    onLate: (response: Response) => void,
  ): Promise<Response | LinkOutcome> {
    return new Promise((resolve) => {
      const sent = this.#request(to, hasRealKinds ? realKindsPath : path, {
        'content-type': 'application/octet-stream',
      });
      let isConnected = false;
      let isLate = false;
      let hasTimedOut = false;
      let hasResponse = false;
      const giveUp = (): void => {
        if (isConnected) return;
        isLate = true;
        resolve('unreachable');
        if (!sent.socket) sent.destroy();
      };
      // If this process was busy, the connection may be waiting in the same turn as the timer.
      const timer = setTimeout(() => setImmediate(giveUp), connectMs);
      sent.on('close', () => clearTimeout(timer));
      sent.on('socket', (socket) => {
        isConnected = !socket.pending;
        if (!isConnected) socket.once('connect', () => (isConnected = true));
      });
      sent.on('timeout', () => (hasTimedOut = true));
      sent.on('error', ({ code = '' }: NodeJS.ErrnoException) => {
        if (hasResponse) return;
        if (!isConnected) resolve(outcomesOfConnecting[code] ?? 'unreachable');
        // The response is not HTTP, but for example an alert of TLS.
        else if (code.startsWith('HPE_')) resolve('absent');
        else resolve(hasTimedOut || sent.socket?.bytesRead !== 0 ? 'unanswered' : 'dropped');
      });
      sent.on('response', (incoming) => {
        hasResponse = true;
        const status = incoming.statusCode!;
        const isOfMap = incoming.headers[channelHeader] === channelProtocol;
        if (isOfMap) this.#upgrade(to);
        // A success without the header does not come from a map that has read the message.
        const isUnread = status === 404 || (status === 200 && incoming.headers[startHeader] === undefined);
        if (hasRealKinds && isUnread) {
          incoming.resume();
          return resolve('lacks-real-kinds');
        }
        bodyOf(incoming).then(
          (body) => (isLate ? onLate : resolve)({ status, body, isOfMap }),
          () => resolve(status === 200 ? 'unanswered' : { status, body: Buffer.alloc(0), isOfMap }),
        );
      });
      sent.end(framed([sealed]));
    });
  }

  #upgrade(to: string): void {
    if (this.#channels.has(to) || this.#isClosed) return;
    this.#channels.set(to, undefined);
    const sent = this.#request(to, path, { connection: 'Upgrade', upgrade: channelProtocol });
    sent.on('error', () => undefined);
    sent.on('response', (incoming) => incoming.resume());
    sent.on('upgrade', ({ headers }, socket) => {
      const channel = new ChannelClient(socket, headers[startHeader] !== undefined, () => {
        if (this.#channels.get(to) === channel) this.#channels.delete(to);
      });
      if (this.#isClosed || this.#channels.get(to)) channel.close();
      else this.#channels.set(to, channel);
    });
    sent.end();
  }
}

export async function bodyOf(message: IncomingMessage): Promise<Buffer> {
  const parts: Buffer[] = [];
  let bytes = 0;
  for await (const part of message as AsyncIterable<Buffer>) {
    bytes += part.length;
    if (bytes > messageBytesMax)
      throw new EngramError('payload_too_large', `A message has at most ${messageBytesMax} bytes.`);
    parts.push(part);
  }
  return Buffer.concat(parts);
}
