import { after, nowMs, type Clock } from '@engram/kernel';
import { Adapter, type BroadcastOptions, type Room } from 'socket.io-adapter';
import type { Peers, Reply } from './peers.js';

/** What this adapter uses of Socket.IO's classes, which the types of socket.io-adapter leave open. */
export interface Namespace {
  readonly name: string;
  readonly server: { readonly _opts?: { readonly connectionStateRecovery?: unknown } };
  readonly sockets: ReadonlyMap<string, Socket>;
  _onServerSideEmit(packet: unknown[]): void;
}

interface Socket {
  readonly id: string;
  readonly handshake: object;
  readonly rooms: ReadonlySet<Room>;
  readonly data: unknown;
  readonly acks: Map<number | undefined, unknown>;
  readonly conn: { close(): unknown };
}

interface Packet {
  readonly id?: number;
}

interface Target {
  readonly rooms: readonly Room[];
  readonly except: readonly Room[];
  readonly flags: NonNullable<BroadcastOptions['flags']>;
}

type Command =
  | { readonly kind: 'broadcast'; readonly packet: Packet }
  | { readonly kind: 'join' | 'leave'; readonly rooms: Room[] }
  | { readonly kind: 'disconnect'; readonly close: boolean }
  | { readonly kind: 'fetch' }
  | { readonly kind: 'server-side-emit'; readonly packet: unknown[] };

export type Message = Command & { readonly namespace: string; readonly target: Target };

export interface NamespacePorts {
  readonly peers: Peers<Message>;
  readonly clock: Clock;
  close(): Promise<void>;
}

const defaultTimeoutMs = 5_000;
const everybody: BroadcastOptions = { rooms: new Set() };

/** The rooms of one namespace in this process. What is not `local` happens in the other processes too. */
export class NamespaceAdapter extends Adapter {
  declare readonly nsp: Namespace;
  readonly #ports: NamespacePorts;
  readonly #connectedAtMs = new WeakMap<Socket, number>();

  constructor(namespace: Namespace, ports: NamespacePorts) {
    super(namespace);
    this.#ports = ports;
  }

  override close(): Promise<void> {
    return this.#ports.close();
  }

  /** Socket.IO puts each socket into a room of its own as it connects. */
  override addAll(id: string, rooms: Set<Room>): Promise<void> | void {
    const socket = this.nsp.sockets.get(id);
    if (socket && !this.#connectedAtMs.has(socket)) this.#connectedAtMs.set(socket, nowMs(this.#ports.clock));
    return super.addAll(id, rooms);
  }

  /** The transports of the sockets that were connected at that time. */
  connectionsAt(ms: number): readonly Socket['conn'][] {
    const sockets = [...this.nsp.sockets.values()];
    return sockets.filter((socket) => (this.#connectedAtMs.get(socket) ?? ms) <= ms).map(({ conn }) => conn);
  }

  override serverCount(): Promise<number> {
    return new Promise((resolve) => this.#ports.peers.withMembers(({ length }) => resolve(length + 1)));
  }

  override broadcast(packet: Packet, options: BroadcastOptions): void {
    this.#tell({ kind: 'broadcast', packet }, options);
    if (this.concerns({ rooms: [...options.rooms] })) super.broadcast(packet, options);
  }

  /** Socket.IO waits for one count of clients from each of `serverCount` processes, also for a local broadcast. */
  override broadcastWithAck(
    packet: Packet,
    options: BroadcastOptions,
    onCount: (clients: number) => void,
    onAck: (value: unknown) => void,
  ): void {
    const { peers } = this.#ports;
    const counted = new Set<string>();
    const isFirstOf = (member: string): boolean => counted.size < counted.add(member).size;
    if (options.flags?.local) peers.withMembers((names) => names.forEach(() => onCount(0)));
    else
      peers.ask(this.#messageOf({ kind: 'broadcast', packet }, options), {
        timeoutMs: timeoutOf(options),
        onReply: (value, member) => (isFirstOf(member) ? onCount(value as number) : onAck(unwrap(value))),
        onDone: (member) => void (isFirstOf(member) && onCount(0)),
      });
    super.broadcastWithAck(packet, options, onCount, onAck);
  }

  override addSockets(options: BroadcastOptions, rooms: Room[]): void {
    this.#tell({ kind: 'join', rooms }, options);
    super.addSockets(options, rooms);
  }

  override delSockets(options: BroadcastOptions, rooms: Room[]): void {
    this.#tell({ kind: 'leave', rooms }, options);
    super.delSockets(options, rooms);
  }

  override disconnectSockets(options: BroadcastOptions, close: boolean): void {
    this.#tell({ kind: 'disconnect', close }, options);
    super.disconnectSockets(options, close);
  }

  override async fetchSockets(options: BroadcastOptions): Promise<unknown[]> {
    if (options.flags?.local) return super.fetchSockets(options);
    const remote = new Promise<unknown[]>((resolve, reject) =>
      this.#gather({ kind: 'fetch' }, options, (error, replies) => (error ? reject(error) : resolve(replies.flat()))),
    );
    return (await Promise.all([super.fetchSockets(options), remote])).flat();
  }

  override async sockets(rooms: Set<Room>): Promise<Set<string>> {
    return new Set(((await this.fetchSockets({ rooms })) as Socket[]).map(({ id }) => id));
  }

  /** The rooms of all processes, as with the Redis adapter. */
  async allRooms(): Promise<Set<Room>> {
    return new Set(((await this.fetchSockets(everybody)) as Socket[]).flatMap(({ rooms }) => [...rooms]));
  }

  override serverSideEmit(packet: unknown[]): void {
    const ack = packet.at(-1);
    if (typeof ack !== 'function') return this.#tell({ kind: 'server-side-emit', packet }, everybody);
    this.#gather({ kind: 'server-side-emit', packet: packet.slice(0, -1) }, everybody, (error, replies) =>
      ack(error ?? null, replies.map(unwrap)),
    );
  }

  /** Whether a socket of this process may be meant. Socket.IO encodes a packet before it looks for its receivers. */
  concerns({ rooms }: Pick<Target, 'rooms'>): boolean {
    return rooms.length === 0 || rooms.some((room) => this.rooms.has(room));
  }

  /** Does here what another process has asked for. */
  async receive(message: Message, reply: Reply | undefined): Promise<void> {
    if (!reply && !this.concerns(message.target)) return;
    const { rooms, except, flags } = message.target;
    const options = { rooms: new Set(rooms), except: new Set(except), flags };
    switch (message.kind) {
      case 'broadcast':
        return reply ? this.#relayAcks(message.packet, options, reply) : super.broadcast(message.packet, options);
      case 'join':
        return super.addSockets(options, message.rooms);
      case 'leave':
        return super.delSockets(options, message.rooms);
      case 'disconnect':
        return super.disconnectSockets(options, message.close);
      case 'fetch':
        return reply?.((await super.fetchSockets(options)).map(detailsOf));
      case 'server-side-emit':
        return this.nsp._onServerSideEmit(
          reply ? [...message.packet, (value: unknown) => reply({ value })] : message.packet,
        );
      default:
        // A later release may know more.
        return reply?.(undefined);
    }
  }

  #relayAcks(packet: Packet, options: BroadcastOptions, reply: Reply): void {
    let missing = 0;
    // Socket.IO forgets the acknowledgements that never come only in the process that has emitted.
    const cancel = after(this.#ports.clock, timeoutOf(options), () =>
      this.nsp.sockets.forEach(({ acks }) => acks.delete(packet.id)),
    );
    const send = (value: unknown, change: number): void => {
      if ((missing += change) === 0) cancel();
      reply(value, missing === 0);
    };
    super.broadcastWithAck(
      packet,
      options,
      (clients) => send(clients, clients),
      (value) => send({ value }, -1),
    );
  }

  #tell(command: Command, options: BroadcastOptions): void {
    if (!options.flags?.local) this.#ports.peers.tell(this.#messageOf(command, options));
  }

  #gather(command: Command, options: BroadcastOptions, done: (error: unknown, replies: unknown[]) => void): void {
    const replies: unknown[] = [];
    this.#ports.peers.ask(this.#messageOf(command, options), {
      timeoutMs: timeoutOf(options),
      timeoutWords: (asked) =>
        command.kind === 'fetch'
          ? 'timeout reached while waiting for fetchSockets response'
          : `timeout reached: only ${replies.length} responses received out of ${asked}`,
      onReply: (value) => replies.push(value),
      onEnd: (error) => done(error, replies),
    });
  }

  /** The packet comes last, for `decodeHead`. */
  #messageOf(command: Command, { rooms, except = new Set(), flags = {} }: BroadcastOptions): Message {
    return { namespace: this.nsp.name, target: { rooms: [...rooms], except: [...except], flags }, ...command };
  }
}

const timeoutOf = ({ flags }: BroadcastOptions): number => flags?.timeout ?? defaultTimeoutMs;

/** An acknowledgement travels in an object, because it may be undefined. */
const unwrap = (reply: unknown): unknown => (reply as { readonly value: unknown }).value;

/** Some middleware puts express-session's store into the handshake. */
function detailsOf({ id, handshake, rooms, data }: Socket): object {
  return { id, handshake: { ...handshake, sessionStore: undefined }, rooms: [...rooms], data };
}
