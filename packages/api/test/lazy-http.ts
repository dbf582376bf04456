import { once } from 'node:events';
import { createServer, type AddressInfo, type Socket } from 'node:net';
import type { HttpServer } from '../src/http/index.js';

export interface LazyHttp {
  /** Host and port. */
  readonly address: string;
  /** Closes the port and drops every connection. */
  close(): Promise<void>;
}

/**
 * Listens on loopback, and builds the HTTP server when the first client connects. The server costs more than the rest
 * of a node, and most nodes of a test are only called by their peers.
 */
export async function listenLazily(build: () => HttpServer): Promise<LazyHttp> {
  let server: HttpServer | undefined;
  const sockets = new Set<Socket>();
  // An HTTP server of Node.js accepts its sockets half-open and without delay as well.
  const listener = createServer({ allowHalfOpen: true, noDelay: true, pauseOnConnect: true }, (socket) => {
    sockets.add(socket.once('close', () => sockets.delete(socket)));
    const http = (server ??= build());
    void http.ready().then(() => {
      if (socket.destroyed) return;
      http.server.emit('connection', socket);
      socket.resume();
    });
  });
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  return {
    address: `127.0.0.1:${(listener.address() as AddressInfo).port}`,
    async close() {
      listener.close();
      for (const socket of sockets) socket.destroy();
      await server?.close();
    },
  };
}
