import { EngramError } from '@engram/kernel';
import { addressOf } from './endpoint.js';
import type { Datagrams, Streams } from './sockets.js';
import { TcpTransport, type TcpOptions } from './tcp-transport.js';
import { codeOf, UdpTransport, type UdpOptions } from './udp-transport.js';

export interface Transports {
  readonly udp: Datagrams;
  readonly tcp: Streams;
}

/** Where a node listens, and the callbacks for incoming data. */
export type TransportOptions = UdpOptions &
  TcpOptions & {
    /** The node takes the first free port from `port` to this one. @default port */
    readonly lastPort?: number;
  };

/** How often a port that the system chose for TCP may be in use for UDP before the start fails. */
const attemptsMax = 16;

/** Binds both sockets to the first free port of the range. */
export async function bindTransports(options: TransportOptions): Promise<Transports> {
  const { host, port: firstPort, lastPort = firstPort } = options;
  if (lastPort === firstPort) return bindPort(options);
  let cause: unknown;
  for (let port = firstPort; port <= lastPort; port++) {
    try {
      return await bindPort({ ...options, port });
    } catch (error) {
      if (!isTaken(error)) throw error;
      cause = error;
    }
  }
  if (cause instanceof EngramError && cause.code !== 'address_in_use') throw cause;
  const address = `${addressOf(host, firstPort)}-${lastPort}`;
  throw new EngramError('address_in_use', `every port of ${address} is in use`, {
    cause,
    details: { address },
    hint: 'Widen the range in listen and peers. During a reload, the old and the new processes each need a port.',
  });
}

/**
 * Binds both sockets to one port, or neither. With port 0 the system chooses the port for TCP, and UDP uses the same
 * one.
 */
async function bindPort(options: TransportOptions): Promise<Transports> {
  for (let attempt = 1; ; attempt++) {
    const tcp = await TcpTransport.bind(options);
    try {
      return { tcp, udp: await UdpTransport.bind({ ...options, port: tcp.port }) };
    } catch (error) {
      await tcp.close();
      if (options.port !== 0 || attempt === attemptsMax || !isTaken(error)) throw error;
    }
  }
}

/** Windows reserves ranges of UDP ports, for example for Hyper-V, and refuses them with EACCES. */
function isTaken(error: unknown): boolean {
  return error instanceof EngramError && ['EADDRINUSE', 'EACCES'].includes(codeOf(error.cause));
}
