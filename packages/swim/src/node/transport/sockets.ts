import type { Address, StreamId } from '../../core/index.js';
import type { DatagramGuard } from './datagram-guard.js';
import type { HostResolver } from './host-resolver.js';
import type { TcpTransport } from './tcp-transport.js';
import type { UdpTransport } from './udp-transport.js';

/** The part of the UDP transport that a node uses. */
export type Datagrams = Pick<
  UdpTransport,
  'port' | 'received' | 'reaches' | 'send' | 'countUnresolved' | 'counters' | 'close'
>;
/** The part of the TCP transport that a node uses. */
export type Streams = Pick<TcpTransport, 'received' | 'open' | 'send' | 'end' | 'counters' | 'close'> &
  Partial<Pick<TcpTransport, 'keep'>>;

export interface SocketParts {
  readonly udp: Datagrams;
  readonly tcp: Streams;
  readonly datagrams: DatagramGuard;
  readonly hosts: HostResolver;
}

/** Sends what the cores of a node emit. Their addresses may be names, which the transports do not take. */
export class Sockets {
  readonly #parts: SocketParts;
  readonly #onUnresolved: (stream: StreamId, reason: string) => void;
  /** Cancels each stream that waits for a name lookup. */
  readonly #opening = new Map<StreamId, () => void>();

  constructor(parts: SocketParts, onUnresolved: (stream: StreamId, reason: string) => void) {
    this.#parts = parts;
    this.#onUnresolved = onUnresolved;
  }

  sendDatagram(to: Address, bytes: Uint8Array): void {
    const { hosts, udp, datagrams } = this.#parts;
    hosts.forDatagram(to, (endpoint) =>
      endpoint ? udp.send(endpoint.host, endpoint.port, datagrams.seal(bytes)) : udp.countUnresolved(),
    );
  }

  open(stream: StreamId, to: Address, frame: Uint8Array): void {
    const { hosts, tcp } = this.#parts;
    const cancel = hosts.forStream(to, (endpoint) => {
      this.#opening.delete(stream);
      if (endpoint) tcp.open(stream, to, endpoint.host, endpoint.port, frame);
      else this.#onUnresolved(stream, `${to} cannot be resolved`);
    });
    if (cancel) this.#opening.set(stream, cancel);
  }

  /** Exempts a stream of another node from the limits of short-lived streams. */
  keep(stream: StreamId): void {
    this.#parts.tcp.keep?.(stream);
  }

  send(stream: StreamId, frame: Uint8Array): void {
    this.#parts.tcp.send(stream, frame);
  }

  end(stream: StreamId): void {
    this.#opening.get(stream)?.();
    if (!this.#opening.delete(stream)) this.#parts.tcp.end(stream);
  }

  async close(): Promise<void> {
    const { hosts, udp, tcp } = this.#parts;
    hosts.stop();
    this.#opening.clear();
    await Promise.all([udp.close(), tcp.close()]);
  }
}
