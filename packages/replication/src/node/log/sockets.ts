import { connect, createServer, type Server, type Socket } from 'node:net';
import { connect as connectTls, createServer as createTlsServer, getCiphers } from 'node:tls';
import { EngramError, OptionsError } from '@engram/kernel';
import { parseAddress } from '@engram/kernel/internal/core';
import {
  emitWarning,
  findKey,
  hasPskSuite,
  pskSuite,
  pskWarning,
  usedKey,
  type Keyring,
} from '@engram/kernel/internal/node';
import { systemCode } from '../file-system.js';

/** The part of a `net.Socket` that the log uses. */
export interface LogSocket {
  on(event: 'data', listener: (bytes: Buffer) => void): unknown;
  on(event: 'error', listener: (error: Error) => void): unknown;
  on(event: 'close', listener: () => void): unknown;
  write(bytes: Uint8Array): unknown;
  /** Gathers the writes until `uncork`, so that they leave together. */
  cork?(): void;
  uncork?(): void;
  destroy(): unknown;
}

export interface Sockets {
  listen(address: string, accept: (socket: LogSocket) => void): Promise<{ close(): unknown }>;
  /** The socket can be written to at once. */
  connect(address: string, node: string): LogSocket;
}

const connectionsMax = 256;
const handshakeTimeout = 5_000;

/** TCP, or with a key TLS in which both ends prove that they have it. */
export function machineSockets(keyring: Keyring | undefined): Sockets {
  if (keyring && !hasPskSuite(getCiphers()))
    throw new OptionsError(
      'key',
      'needs TLS with pre-shared keys, which this runtime lacks; use Node.js without FIPS mode, or Bun 1.5 or newer',
    );
  const warning = keyring && pskWarning();
  if (warning) emitWarning(warning);
  return {
    connect(address) {
      const to = parseAddress(address)!;
      if (!keyring) return connect({ ...to, noDelay: true });
      const { id, key } = usedKey(keyring);
      const pskCallback = (): { psk: Buffer; identity: string } => ({ psk: key.export(), identity: id });
      const socket = connectTls({ ...to, ...pskSuite, pskCallback, checkServerIdentity: () => undefined });
      closeAtRemoval(socket, keyring);
      return socket.setNoDelay();
    },
    listen(address, accept) {
      if (!keyring) return listen(createServer({ noDelay: true }, accept), address);
      // A caller with an unknown id must prove that it has the key in use.
      const pskCallback = (_: unknown, id: string): Buffer => (findKey(keyring, id) ?? usedKey(keyring)).key.export();
      const server = createTlsServer({ ...pskSuite, noDelay: true, handshakeTimeout, pskCallback }, accept);
      server.on('connection', (socket: Socket) => closeAtRemoval(socket, keyring));
      server.on('tlsClientError', (_error, socket) => socket.destroy());
      return listen(server, address);
    },
  };
}

/** Closes a connection when any key is removed. A replica that has one of the others connects again. */
function closeAtRemoval(socket: Socket, keyring: Keyring): void {
  let { ids } = keyring;
  const stop = keyring.onReplaced(() => {
    if (ids.some((id) => !findKey(keyring, id))) socket.destroy();
    ({ ids } = keyring);
  });
  socket.on('close', stop);
}

async function listen(server: Server, address: string): Promise<{ close(): Promise<unknown> }> {
  const sockets = new Set<Socket>();
  server.maxConnections = connectionsMax;
  server.on('connection', (socket) => sockets.add(socket.on('close', () => sockets.delete(socket))));
  await new Promise<void>((resolve, reject) => {
    server.on('error', (cause) => {
      const code = systemCode(cause) === 'EADDRINUSE' ? 'address_in_use' : 'invalid_options';
      const hint = 'Give this replica a free port of this machine, in peers or in listen.';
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
