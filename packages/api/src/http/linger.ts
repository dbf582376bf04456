import type { IncomingMessage, ServerResponse } from 'node:http';

/** How long a refused client may continue to send before the connection is closed. */
export const LINGER_MS = 2_000;
/** Twice the default limit of a batch. */
const LINGER_BYTES = 64 * 1_048_576;

/**
 * Closes a connection whose request is not read to its end, in a way that lets the client read the answer.
 *
 * Closing at once would answer the bytes in flight with a reset, and many clients then discard the answer. The
 * server therefore closes its side, discards incoming data for a short time, and then closes the socket (RFC 9112,
 * section 9.6).
 */
export function lingerOnClose(request: IncomingMessage, response: ServerResponse): void {
  const { socket } = request;
  if (response.headersSent || socket.destroyed) return;
  response.setHeader('connection', 'close');
  // Node.js calls this method on a closing connection after the answer was written.
  socket.destroySoon = () => {
    if (socket.writable) socket.end();
    if (request.complete) {
      socket.destroy();
      return;
    }
    let bytes = 0;
    const cut = setTimeout(() => socket.destroy(), LINGER_MS).unref();
    request.on('data', (chunk: Buffer) => {
      bytes += chunk.length;
      if (bytes > LINGER_BYTES) socket.destroy();
    });
    request.once('end', () => socket.destroy());
    request.on('error', () => socket.destroy());
    socket.once('close', () => clearTimeout(cut));
    // A pipe that nobody reads any more would pause the request again.
    request.unpipe().resume();
  };
}
