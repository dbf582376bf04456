import { Agent, createServer, request, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import {
  after,
  EngramError,
  every,
  formatAddress,
  isLoopback,
  OptionsError,
  type Address,
  type Clock,
} from '@engram/kernel';
import { addressOption, keyringOf, partsOf, readDeprecatedNotation, type Keyring } from '@engram/kernel/internal/node';
import { addressComplaint, canonicalHost, readAddress } from '@engram/kernel/internal/options';
import { isError } from '@engram/kernel/internal/realms';
import { backgroundClock, unlessAborted } from '@engram/kernel/node';
import { messageBytesMax, requestMs, type Link, type LinkListener } from './link.js';
import { sealOf, unsealed, type Seal } from './message-seal.js';
import { readPeers, warnOfIgnored } from './peer-list.js';
import { machineLookup, PeerNames, type Lookup } from './peer-names.js';
import { TurnBudget } from './turn-budget.js';

const path = '/gossip';
const fromHeader = 'x-gossip-from';
const nameHeader = 'x-gossip-map';
/** For a name that HTTP would refuse or trim. In `nameHeader`, its encoding could be the name of another map. */
const encodedNameHeader = 'x-gossip-map-encoded';
const refreshMs = 10_000;
/** How long an opening map waits for the addresses behind its peers' names. */
const firstLookupMs = 1_000;

interface HttpLinkOptions {
  readonly listen?: string;
  readonly peers?: readonly string[];
  readonly key?: string | undefined;
  readonly keyring?: Keyring;
  readonly allowUnauthenticated?: boolean;
  readonly signal?: AbortSignal | undefined;
}

/** Carries messages over a port of the map's own. A response contains the messages that its request has caused. */
export class HttpLink implements Link {
  address = '';
  readonly #name: string;
  readonly #seal: Seal;
  readonly #server: Server = createServer((incoming, response) => void this.#answer(incoming, response));
  readonly #agent = new Agent({ keepAlive: true, maxSockets: 4 });
  readonly #budget = new TurnBudget(partsOf(undefined));
  readonly #names: PeerNames;
  #peers: readonly string[] = [];
  #stopRefreshing: (() => void) | undefined;
  #listener: LinkListener | undefined;
  /** The request that is being answered: messages for its sender are the answer. */
  #answering: { readonly to: string; readonly replies: Uint8Array[] } | undefined;

  private constructor(name: string, seal: Seal, lookup: Lookup) {
    this.#name = name;
    this.#seal = seal;
    this.#names = new PeerNames(lookup, () => this.#reportPeers());
    this.#server.requestTimeout = requestMs;
  }

  static async open(
    name: string,
    options: HttpLinkOptions,
    clock: Clock = backgroundClock,
    lookup: Lookup = machineLookup,
  ): Promise<HttpLink> {
    const { allowUnauthenticated = false } = options;
    const listen = addressOption('listen', options.listen === undefined ? '127.0.0.1:0' : options.listen);
    const keyring = keyringOf(options);
    if (!keyring && !allowUnauthenticated && !isLoopback(listen.host))
      throw new OptionsError('key', `is needed, because ${formatAddress(listen)} can be reached from other machines`);
    const peers = readPeers(options.peers === undefined ? [] : options.peers);
    // Without a peer and without a port that others know, the map could never sync.
    if (peers.ignored[0] && peers.addresses.length === 0 && options.listen === undefined) throw peers.ignored[0];
    warnOfIgnored(peers);
    const link = new HttpLink(name, keyring ? sealOf(keyring, name) : unsealed, lookup);
    const lookedUp = new Promise<void>((resolve) => {
      const cancel = after(clock, firstLookupMs, resolve);
      void link.#names.replace(peers.addresses).then(cancel).then(resolve);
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
    this.#reportPeers();
  }

  setPeers(peers: readonly string[]): void {
    const list = readPeers(peers);
    warnOfIgnored(list);
    void this.#names.replace(list.addresses);
    this.#reportPeers();
  }

  send(to: string, message: Uint8Array): Promise<boolean> {
    if (to !== this.#answering?.to) return this.#post(to, message).catch(() => false);
    this.#answering.replies.push(message);
    return Promise.resolve(true);
  }

  async close(): Promise<void> {
    this.#listener = undefined;
    this.#stopRefreshing?.();
    this.#agent.destroy();
    this.#server.closeAllConnections();
    await new Promise<void>((resolve) => this.#server.close(() => resolve()));
  }

  #reportPeers(): void {
    this.#peers = this.#names.all.filter((peer) => peer !== this.address);
    this.#listener?.peersChanged(this.#peers, this.#peers);
  }

  /** A kept connection would tie a name or a balanced address to the process that it first led to. */
  #refresh(): void {
    this.#names.refresh();
    for (const socket of Object.values(this.#agent.freeSockets).flat()) socket?.destroy();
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

  async #post(to: string, message: Uint8Array): Promise<boolean> {
    if (!(await this.#listener?.maySend()) || !this.#listener) return false;
    const { host, port } = addressOption('peers', to);
    const headers = {
      'content-type': 'application/octet-stream',
      [fromHeader]: this.address,
      ...headerOfName(this.#name),
    };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const sent = request(
        { host, port, path, method: 'POST', headers, agent: this.#agent, timeout: requestMs },
        resolve,
      );
      sent.on('timeout', () => sent.destroy());
      sent.on('error', reject);
      sent.end(frame([this.#seal.seal(message)]));
    });
    const body = await bodyOf(response);
    if (response.statusCode === 200) return this.#receive(to, body);
    this.#listener?.refused(to, `it answered ${response.statusCode}: ${body.toString()}`);
    return false;
  }

  async #answer(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const refuse = (status: number, reason: string): void => void response.writeHead(status).end(reason);
    const claimed = incoming.headers[fromHeader];
    const name = nameIn(incoming);
    if (incoming.method !== 'POST' || incoming.url !== path || typeof claimed !== 'string')
      return refuse(404, 'This port synchronizes a map with other processes; only they call it.');
    if (name !== this.#name) return refuse(409, `This is the map ${this.#name}, not ${String(name)}.`);
    try {
      const from = this.#senderOf(claimed, incoming.socket.remoteAddress ?? '');
      const body = await bodyOf(incoming);
      const replies: Uint8Array[] = [];
      if (!(await this.#receive(from, body, replies)))
        return refuse(403, 'The message was not authenticated with the key of this map.');
      if (replies.length > 0 && !(await this.#listener?.maySend())) replies.length = 0;
      response.writeHead(200).end(frame(replies.map((reply) => this.#seal.seal(reply))));
    } catch (error) {
      refuse(413, isError(error) ? error.message : 'The message cannot be read.');
    }
  }

  /** Where pushes for the sender go. It may listen on `0.0.0.0`, and its header must not direct them to a third host. */
  #senderOf(claimed: string, remoteAddress: string): string {
    const sender = readAddress(claimed) ?? readDeprecatedNotation(claimed);
    if (!sender) throw new OptionsError(fromHeader, addressComplaint(claimed));
    const address = formatAddress(sender);
    const remote = canonicalHost(remoteAddress) ?? remoteAddress;
    if (this.#peers.includes(address) || (isLoopback(sender.host) && isLoopback(remote))) return address;
    return formatAddress({ host: remote, port: sender.port });
  }

  /** Whether all messages could be opened. Those of a request leave their answers in `replies`. */
  async #receive(from: string, body: Buffer, replies?: Uint8Array[]): Promise<boolean> {
    const messages = framesOf(body).map((sealed) => this.#seal.open(sealed));
    for (const bytes of messages) {
      if (!bytes) continue;
      await this.#budget.admit(bytes.length);
      this.#answering = replies && { to: from, replies };
      try {
        this.#listener?.received(from, bytes);
      } finally {
        this.#answering = undefined;
      }
    }
    return messages.every((bytes) => bytes !== undefined);
  }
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

/** Each message with its length before it. */
function frame(messages: readonly Uint8Array[]): Buffer {
  return Buffer.concat(
    messages.flatMap((message) => {
      const length = Buffer.alloc(4);
      length.writeUInt32BE(message.length);
      return [length, message];
    }),
  );
}

function framesOf(body: Buffer): readonly Buffer[] {
  const messages: Buffer[] = [];
  for (let at = 0; at + 4 <= body.length; ) {
    const end = at + 4 + body.readUInt32BE(at);
    messages.push(body.subarray(at + 4, end));
    at = end;
  }
  return messages;
}

async function bodyOf(message: IncomingMessage): Promise<Buffer> {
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
