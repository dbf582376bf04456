import { randomBytes } from 'node:crypto';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { after, EngramError, every, OptionsError, type Clock } from '@engram/kernel';
import { formatAddress, isLoopback, type Address } from '@engram/kernel/internal/core';
import {
  addressOption,
  framed,
  FrameReader,
  keyringOf,
  partsOf,
  type Keyring,
  backgroundClock,
  unlessAborted,
} from '@engram/kernel/internal/node';
import { addressComplaint, canonicalHost, readAddress } from '@engram/kernel/internal/options';
import { isError } from '@engram/kernel/internal/realms';
import type { Outcome } from '../core/contacts.js';
import { messageBytesMax } from '../core/map-messages.js';
import { channelProtocol, serveChannel, startHeader } from './channel.js';
import { bodyOf, channelHeader, HttpClient, path, realKindsPath, type Response } from './http-client.js';
import { requestMs, type Link, type LinkListener, type LinkOutcome } from './link.js';
import { sealOf, unsealed, type Seal } from './message-seal.js';
import { readPeers } from './peer-list.js';
import { machineLookup, PeerNames, type Lookup } from './peer-names.js';
import { TurnBudget } from './turn-budget.js';

const fromHeader = 'x-gossip-from';
const nameHeader = 'x-gossip-map';
/** For a name that HTTP would refuse or trim. In `nameHeader`, its encoding could be the name of another map. */
const encodedNameHeader = 'x-gossip-map-encoded';
const refreshMs = 10_000;
/** Of a response in a report. That of another program may be a whole page. */
const shownBytesMax = 200;
/** How long an opening map waits for the addresses behind its peers' names. */
const firstLookupMs = 1_000;

interface HttpLinkOptions {
  readonly listen?: string;
  readonly peers?: readonly string[] | string;
  readonly key?: string | undefined;
  readonly keyring?: Keyring;
  readonly allowUnauthenticated?: boolean;
  readonly signal?: AbortSignal | undefined;
}

/** The responses that the messages of one request cause. */
interface Exchange {
  readonly isOwn: boolean;
  /** What the listener has returned. It has no records, so it may always leave. */
  readonly answers: Uint8Array[];
  readonly replies: Uint8Array[];
}

/** Carries messages over a port of the map's own. A response contains the messages that its request has caused. */
export class HttpLink implements Link {
  address = '';
  readonly name: string;
  readonly listsOthers = false;
  readonly #seal: Seal;
  readonly #server: Server = createServer((incoming, response) => void this.#answer(incoming, response));
  readonly #start = randomBytes(6).toString('base64url');
  readonly #client = new HttpClient(() => ({
    [fromHeader]: this.address,
    [startHeader]: this.#start,
    ...headerOfName(this.name),
  }));
  /** The connections of peers that have been upgraded, which the server no longer knows. */
  readonly #channels = new Set<Socket>();
  readonly #budget = new TurnBudget(partsOf(undefined));
  readonly #names: PeerNames;
  #peers: readonly string[] = [];
  #stopRefreshing: (() => void) | undefined;
  #listener: LinkListener | undefined;
  #onStarted!: () => void;
  /** Requests wait for the map, which may still be hashing its file. */
  readonly #started = new Promise<void>((resolve) => (this.#onStarted = resolve));
  /** The request that is being answered: messages for its sender are the answer. */
  #answering: { readonly to: string; readonly replies: Uint8Array[] } | undefined;

  private constructor(name: string, seal: Seal, lookup: Lookup) {
    this.name = name;
    this.#seal = seal;
    this.#names = new PeerNames(lookup, () => this.#reportPeers());
    this.#server.requestTimeout = requestMs;
    this.#server.on('upgrade', (incoming, socket) => this.#upgrade(incoming, socket as Socket));
  }

  static async open(
    name: string,
    options: HttpLinkOptions,
    clock: Clock = backgroundClock,
    lookup: Lookup = machineLookup,
  ): Promise<HttpLink> {
    const listen = addressOption('listen', options.listen === undefined ? '127.0.0.1:0' : options.listen);
    const keyring = keyringOf(options);
    if (!keyring && options.allowUnauthenticated !== true && !isLoopback(listen.host))
      throw new OptionsError('key', `is needed, because ${formatAddress(listen)} can be reached from other machines`);
    const peers = readPeers(options.peers === undefined ? [] : options.peers);
    const link = new HttpLink(name, keyring ? sealOf(keyring, name) : unsealed, lookup);
    const lookedUp = new Promise<void>((resolve) => {
      const cancel = after(clock, firstLookupMs, resolve);
      void link.#names.replace(peers).then(cancel).then(resolve);
    });
    await unlessAborted(lookedUp, options.signal);
    await link.#listen(listen);
    link.#stopRefreshing = every(clock, refreshMs, () => link.#refresh());
    return link;
  }

  get self(): string {
    return this.address;
  }

  start(listener: LinkListener): void {
    this.#listener = listener;
    this.#onStarted();
    this.#reportPeers();
  }

  setPeers(peers: readonly string[]): void {
    void this.#names.replace(readPeers(peers));
    this.#reportPeers();
  }

  send(to: string, message: Uint8Array, hasRealKinds = false): Promise<LinkOutcome> {
    if (to !== this.#answering?.to) return this.#request(to, message, hasRealKinds).catch(() => 'unanswered');
    this.#answering.replies.push(message);
    return Promise.resolve('delivered');
  }

  async close(): Promise<void> {
    this.#listener = undefined;
    this.#stopRefreshing?.();
    this.#client.close();
    for (const socket of this.#channels) socket.destroy();
    this.#server.closeAllConnections();
    await new Promise<void>((resolve) => this.#server.close(() => resolve()));
  }

  #reportPeers(): void {
    this.#peers = this.#names.all.filter((peer) => peer !== this.address);
    this.#listener?.peersChanged({ peers: this.#peers, compared: this.#peers });
  }

  #refresh(): void {
    this.#names.refresh();
    this.#client.closeIdle();
  }

  #listen({ host, port }: Address): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#server.once('error', (cause: NodeJS.ErrnoException) =>
        reject(
          new EngramError(
            cause.code === 'EADDRINUSE' ? 'address_in_use' : 'invalid_options',
            `Cannot listen on ${formatAddress({ host, port })}: ${cause.message}`,
            { cause },
          ),
        ),
      );
      // Without `exclusive`, the workers of node:cluster would share one port.
      this.#server.listen({ port, host, exclusive: true }, () => {
        this.address = formatAddress({ host, port: (this.#server.address() as AddressInfo).port });
        resolve();
      });
    });
  }

  async #request(to: string, message: Uint8Array, hasRealKinds: boolean): Promise<LinkOutcome> {
    if (!(await this.#listener?.maySend()) || !this.#listener) return 'unreachable';
    const onLate = (late: Response): void => void this.#responded(to, late).catch(() => undefined);
    const response = await this.#client.send(to, this.#seal.seal(message), hasRealKinds, onLate);
    return typeof response === 'string' ? response : this.#responded(to, response);
  }

  async #responded(from: string, { status, body, isOfMap }: Response): Promise<Outcome> {
    if (status === 200 && (body.length === 0 || (await this.#receive(from, framesOf(body))))) return 'delivered';
    if (status === 200 && isOfMap) return 'denied';
    const answer = `answered ${status}: ${body.toString('utf8', 0, shownBytesMax)}`;
    this.#listener?.refused(from, status === 200 ? `it is no shared map, and ${answer}` : `it ${answer}`);
    if (status === 403) return 'denied';
    // A gateway has timed out, or the map has refused this one message. Any other status says that the map is not there.
    return status === 504 || status === 413 ? 'unanswered' : 'absent';
  }

  async #answer(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const refuse = (status: number, reason: string): void => void response.writeHead(status).end(reason);
    const claimed = incoming.headers[fromHeader];
    const name = nameIn(incoming);
    const isPath = incoming.url === path || incoming.url === realKindsPath;
    if (incoming.method !== 'POST' || !isPath || typeof claimed !== 'string')
      return refuse(404, 'This port synchronizes a map with other processes; only they call it.');
    if (name !== this.name) return refuse(409, `This is the map ${this.name}, not ${String(name)}.`);
    try {
      const from = this.#senderOf(claimed, incoming.socket.remoteAddress ?? '');
      const messages = framesOf(await bodyOf(incoming));
      await this.#started;
      const body = await this.#respond(from, messages, incoming.headers[startHeader] === this.#start);
      if (!body) return refuse(403, 'The message was not authenticated with the key of this map.');
      response.writeHead(200, { [channelHeader]: channelProtocol, [startHeader]: this.#start }).end(body);
    } catch (error) {
      refuse(413, isError(error) ? error.message : 'The message cannot be read.');
    }
  }

  #upgrade(incoming: IncomingMessage, socket: Socket): void {
    const claimed = incoming.headers[fromHeader];
    const isPeer =
      incoming.url === path && incoming.headers.upgrade === channelProtocol && nameIn(incoming) === this.name;
    if (!isPeer || typeof claimed !== 'string' || !readAddress(claimed) || !this.#listener) {
      socket.on('error', () => undefined);
      socket.end('HTTP/1.1 404 Not Found\r\nConnection: close\r\n\r\n', () => socket.destroy());
      return;
    }
    const from = this.#senderOf(claimed, socket.remoteAddress ?? '');
    this.#channels.add(socket);
    socket.on('close', () => this.#channels.delete(socket));
    const isOwn = incoming.headers[startHeader] === this.#start;
    serveChannel(socket, this.#start, (sealed) => this.#respond(from, [sealed], isOwn));
  }

  /** The body of the response. Undefined if a message lacks the key. */
  async #respond(from: string, messages: readonly Buffer[], isOwn: boolean): Promise<Buffer | undefined> {
    const answers: Uint8Array[] = [];
    const replies: Uint8Array[] = [];
    if (!(await this.#receive(from, messages, { isOwn, answers, replies }))) return undefined;
    if (replies.length > 0 && !(await this.#listener?.maySend())) replies.length = 0;
    const sealed: Uint8Array[] = [];
    let bytes = 0;
    for (const reply of [...answers, ...replies]) {
      const next = this.#seal.seal(reply);
      bytes += 4 + next.length;
      // The peer would refuse the whole response. It asks again for what is left out.
      if (bytes > messageBytesMax) break;
      sealed.push(next);
    }
    return framed(sealed);
  }

  /** Where pushes for the sender go. It may listen on `0.0.0.0`, and its header must not direct them to a third host. */
  #senderOf(claimed: string, remoteAddress: string): string {
    const sender = readAddress(claimed);
    if (!sender) throw new OptionsError(fromHeader, addressComplaint(claimed));
    const address = formatAddress(sender);
    const remote = canonicalHost(remoteAddress) ?? remoteAddress;
    if (this.#peers.includes(address) || (isLoopback(sender.host) && isLoopback(remote))) return address;
    return formatAddress({ host: remote, port: sender.port });
  }

  /** Whether all messages could be opened. Those of a request have an exchange. */
  async #receive(from: string, frames: readonly Buffer[], exchange?: Exchange): Promise<boolean> {
    const messages = frames.map((sealed) => this.#seal.open(sealed));
    for (const bytes of messages) {
      if (!bytes) continue;
      await this.#budget.admit(bytes.length);
      this.#answering = exchange && { to: from, replies: exchange.replies };
      try {
        const answer = this.#listener?.received(from, bytes, exchange?.isOwn);
        if (answer) exchange?.answers.push(answer);
      } finally {
        this.#answering = undefined;
      }
    }
    return messages.every((bytes) => bytes !== undefined);
  }
}

/** The messages of a body. One that is cut off or too long stands for the rest, and cannot be opened. */
function framesOf(body: Buffer): readonly Buffer[] {
  const reader = new FrameReader();
  const frames: Buffer[] = [];
  reader.push(body);
  while (reader.held > 0) {
    const frame = reader.next(messageBytesMax);
    if (frame === undefined || frame === 'too-large') return [...frames, Buffer.alloc(0)];
    frames.push(frame);
  }
  return frames;
}

function headerOfName(name: string): Record<string, string> {
  return /[^\t -~\x80-\xff]|^[\t ]|[\t ]$/.test(name)
    ? { [encodedNameHeader]: Buffer.from(name, 'utf16le').toString('base64') }
    : { [nameHeader]: name };
}

function nameIn({ headers }: IncomingMessage): unknown {
  const encoded = headers[encodedNameHeader];
  return typeof encoded === 'string' ? Buffer.from(encoded, 'base64').toString('utf16le') : headers[nameHeader];
}
