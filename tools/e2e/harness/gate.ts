/** Ways to servers on loopback that can be closed for one client, like a cable that is pulled out. */
import { connect, createServer, type Server, type Socket } from 'node:net';
import { freePorts } from './free-ports.js';

export class Gate {
  /** Where the client finds the servers, in their order. */
  readonly addresses: readonly string[];
  readonly #servers: readonly Server[];
  readonly #open = new Set<Socket>();
  #isClosed = false;

  static async to(addresses: readonly string[]): Promise<Gate> {
    return new Gate(addresses, await freePorts(addresses.length));
  }

  private constructor(addresses: readonly string[], ports: readonly number[]) {
    this.addresses = ports.map((port) => `127.0.0.1:${port}`);
    this.#servers = addresses.map((address, at) => {
      const [host, port] = address.split(':') as [string, string];
      return createServer((client) => this.#join(client, connect(Number(port), host))).listen(ports[at], '127.0.0.1');
    });
  }

  /** Ends all connections, and refuses new ones until `open`. */
  cut(): void {
    this.#isClosed = true;
    for (const socket of this.#open) socket.destroy();
  }

  open(): void {
    this.#isClosed = false;
  }

  close(): void {
    this.cut();
    for (const server of this.#servers) server.close();
  }

  #join(...ends: readonly [Socket, Socket]): void {
    for (const [socket, other] of [ends, ends.toReversed()] as [Socket, Socket][]) {
      this.#open.add(socket);
      socket.on('error', () => undefined).on('close', () => (this.#open.delete(socket), other.destroy()));
      if (this.#isClosed) socket.destroy();
      else socket.pipe(other);
    }
  }
}
