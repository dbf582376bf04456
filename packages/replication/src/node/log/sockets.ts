import { connect, createServer, type Server, type Socket } from 'node:net';
import { connect as connectTls, createServer as createTlsServer } from 'node:tls';
import { EngramError, parseAddress } from '@engram/kernel';
import { systemCode } from '../file-system.js';

/** The part of a `net.Socket` that the log uses. */
export interface LogSocket {
  on(event: 'data', listener: (bytes: Buffer) => void): unknown;
  on(event: 'error', listener: (error: Error) => void): unknown;
  on(event: 'close', listener: () => void): unknown;
  write(bytes: Uint8Array): unknown;
  destroy(): unknown;
}

export interface Sockets {
  listen(address: string, accept: (socket: LogSocket) => void): Promise<{ close(): unknown }>;
  /** The socket can be written to at once. */
  connect(address: string, node: string): LogSocket;
}

/** This suite has forward secrecy and no certificates. Under TLS 1.3, a server could present a certificate in place of the key. */
const suite = { ciphers: 'ECDHE-PSK-CHACHA20-POLY1305', minVersion: 'TLSv1.2', maxVersion: 'TLSv1.2' } as const;
const connectionsMax = 256;
const handshakeTimeout = 5_000;

/** TCP, or with a key TLS in which both ends prove that they have it. */
export function machineSockets(psk: Buffer | undefined): Sockets {
  return {
    connect(address) {
      const to = parseAddress(address)!;
      if (!psk) return connect({ ...to, noDelay: true });
      const pskCallback = (): { psk: Buffer; identity: string } => ({ psk, identity: 'engram-log' });
      return connectTls({ ...to, ...suite, pskCallback, checkServerIdentity: () => undefined }).setNoDelay();
    },
    listen(address, accept) {
      if (!psk) return listen(createServer({ noDelay: true }, accept), address);
      const server = createTlsServer({ ...suite, noDelay: true, handshakeTimeout, pskCallback: () => psk }, accept);
      server.on('tlsClientError', (_error, socket) => socket.destroy());
      return listen(server, address);
    },
  };
}

async function listen(server: Server, address: string): Promise<{ close(): Promise<unknown> }> {
  const sockets = new Set<Socket>();
  server.maxConnections = connectionsMax;
  server.on('connection', (socket) => sockets.add(socket.on('close', () => sockets.delete(socket))));
  await new Promise<void>((resolve, reject) => {
    server.on('error', (cause) => {
      const code = systemCode(cause) === 'EADDRINUSE' ? 'address_in_use' : 'invalid_options';
      const hint = 'Give this replica a free port of this machine, in replicas or in listen.';
      reject(new EngramError(code, `the log cannot listen on ${address}: ${cause.message}`, { cause, hint }));
    });
    // Without `exclusive`, the workers of node:cluster would share one port.
    server.listen({ ...parseAddress(address)!, exclusive: true }, resolve);
  });
  return {
    close: () =>
      new Promise((resolve) => {
        server.close(resolve);
        for (const socket of sockets) socket.destroy();
      }),
  };
}
