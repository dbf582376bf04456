import { createSocket, type RemoteInfo, type Socket, type SocketType } from 'node:dgram';
import { EngramError } from '@engram/kernel';
import { familyOf } from '@engram/kernel/internal/options';
import { isError } from '@engram/kernel/internal/realms';
import type { Address } from '../../core/index.js';
import { addressOf, canonicalIp } from './endpoint.js';

export interface UdpOptions {
  /** An IP address to listen on. `::` also listens on IPv4. */
  readonly host: string;
  /** 0 lets the system choose. */
  readonly port: number;
  /** Size of the kernel's receive buffer. The system may grant less. */
  readonly receiveBufferBytes: number;
  readonly onDatagram: (from: Address, bytes: Uint8Array) => void;
}

/** Datagrams and their payload since the socket was bound. */
export interface UdpCounters {
  readonly packetsIn: number;
  readonly packetsOut: number;
  readonly bytesIn: number;
  readonly bytesOut: number;
  /** Datagrams that were not sent, by the system's error code or a reason of this transport. */
  readonly sendErrors: Readonly<Record<string, number>>;
}

/** Limit of bytes that the kernel has not sent yet. Further datagrams are dropped, as in a congested network. */
const sendQueueBytesMax = 4 * 1_024 * 1_024;

/**
 * One UDP socket. Sending never throws and never waits. Datagrams that cannot be sent are counted; the protocol
 * tolerates loss.
 */
export class UdpTransport {
  readonly #socket: Socket;
  readonly #dual: boolean;
  readonly #family: 4 | 6;
  readonly #counters = { packetsIn: 0, packetsOut: 0, bytesIn: 0, bytesOut: 0, sendErrors: new Map<string, number>() };
  #closed = false;

  /**
   * Rejects with `address_in_use` or `invalid_argument`; both errors name the address. After an error nothing stays
   * open.
   */
  static async bind(options: UdpOptions): Promise<UdpTransport> {
    const transport = new UdpTransport(options);
    await transport.#bind(options);
    return transport;
  }

  private constructor({ host, onDatagram }: UdpOptions) {
    this.#dual = host === '::';
    this.#family = familyOf(host) === 6 ? 6 : 4;
    const type: SocketType = this.#family === 6 ? 'udp6' : 'udp4';
    // All destinations are IP addresses, so this replaces the lookup that Node makes for every datagram by default.
    this.#socket = createSocket({
      type,
      ipv6Only: this.#family === 6 && !this.#dual,
      lookup: (literal, _options, done) => done(null, literal, this.#family),
    });
    this.#socket.on('message', (bytes, from) => this.#receive(bytes, from, onDatagram));
  }

  get port(): number {
    return this.#socket.address().port;
  }

  /** Whether this socket can send to an IP address of this family. */
  reaches(family: 4 | 6): boolean {
    return this.#dual || family === this.#family;
  }

  /** Number of datagrams received so far. */
  get received(): number {
    return this.#counters.packetsIn;
  }

  /** `host` is an IP address. */
  send(host: string, port: number, bytes: Uint8Array): void {
    if (this.#closed) return;
    const family = familyOf(host);
    if (family === 0 || !this.reaches(family)) return this.#countError('address-family');
    // Deno's sockets lack this function.
    const queuedBytes = (this.#socket as Partial<Socket>).getSendQueueSize?.() ?? 0;
    if (queuedBytes > sendQueueBytesMax) return this.#countError('send-queue-full');
    const to = this.#dual && family === 4 ? `::ffff:${host}` : host;
    try {
      this.#socket.send(bytes, port, to, (error) =>
        error ? this.#countError(codeOf(error)) : this.#countSent(bytes.length),
      );
    } catch (error) {
      this.#countError(codeOf(error));
    }
  }

  /** Counts a datagram for a name that is not resolved yet. */
  countUnresolved(): void {
    this.#countError('unresolved');
  }

  counters(): UdpCounters {
    return { ...this.#counters, sendErrors: Object.fromEntries(this.#counters.sendErrors) };
  }

  close(): Promise<void> {
    if (this.#closed) return Promise.resolve();
    this.#closed = true;
    return new Promise((resolve) => this.#socket.close(() => resolve()));
  }

  async #bind({ host, port, receiveBufferBytes }: UdpOptions): Promise<void> {
    try {
      await new Promise<void>((resolve, reject) => {
        this.#socket.once('error', reject);
        this.#socket.bind({ address: host, port, exclusive: true }, () => {
          this.#socket.off('error', reject);
          resolve();
        });
      });
    } catch (error) {
      await this.close();
      throw bindError('UDP', addressOf(host, port), error);
    }
    this.#askForBuffer(receiveBufferBytes);
    // Errors without a send come from the network, for example a closed port. They are only counted.
    this.#socket.on('error', (error) => this.#countError(codeOf(error)));
  }

  /** Linux grants as much as it allows. macOS may refuse a size above its limit, and is then asked for half. */
  #askForBuffer(bytes: number): void {
    try {
      this.#socket.setRecvBufferSize(bytes);
    } catch {
      if (bytes > 65_536) this.#askForBuffer(Math.floor(bytes / 2));
    }
  }

  #receive(bytes: Uint8Array, from: RemoteInfo, onDatagram: UdpOptions['onDatagram']): void {
    if (this.#closed) return;
    this.#counters.packetsIn += 1;
    this.#counters.bytesIn += bytes.length;
    onDatagram(addressOf(this.#family === 6 ? canonicalIp(from.address) : from.address, from.port), bytes);
  }

  #countSent(bytes: number): void {
    this.#counters.packetsOut += 1;
    this.#counters.bytesOut += bytes;
  }

  #countError(code: string): void {
    this.#counters.sendErrors.set(code, (this.#counters.sendErrors.get(code) ?? 0) + 1);
  }
}

/** Creates the same error for both sockets. It names the protocol, so that operators know which socket failed. */
export function bindError(protocol: 'UDP' | 'TCP', address: Address, cause: unknown): EngramError {
  const code = codeOf(cause);
  const details = { address, protocol, cause: code };
  if (code === 'EADDRINUSE')
    return new EngramError('address_in_use', `${protocol} ${address} is in use by another process`, { cause, details });
  const hints: Record<string, string> = {
    EADDRNOTAVAIL:
      'This machine has no such address. Bind one that it has, or "0.0.0.0", and advertise what others reach.',
    EACCES: 'The system does not allow this process to use the port. Choose one above 1023.',
    EAFNOSUPPORT: 'This machine has no IPv6. Bind an IPv4 address.',
  };
  return new EngramError('invalid_argument', `${protocol} ${address} cannot be bound: ${code}`, {
    cause,
    details,
    hint: hints[code] ?? 'Bind another address.',
  });
}

export function codeOf(error: unknown): string {
  if (isError(error) && 'code' in error && typeof error.code === 'string') return error.code;
  return isError(error) ? error.message : String(error);
}
