/** Tries what the short path assumes about node:http, on a server and a connection that exist only in memory. */
import { createServer, type IncomingMessage, type Server } from 'node:http';
import { Duplex } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import type { Begun } from './begun.js';
import { takePlainRequests } from './connection.js';

const post = (body: string): Buffer =>
  Buffer.from(`POST / HTTP/1.1\r\nhost: localhost\r\ncontent-length: ${body.length}\r\n\r\n${body}`);

/**
 * Returns the assumption that does not hold, if any. It waits for no event, so it ends whatever node:http does.
 *
 * @param server A test can pass one that behaves differently.
 */
export async function faultOfShortPath(server: Server = createServer()): Promise<string | undefined> {
  let written = '';
  const socket = new Duplex({
    read: () => undefined,
    write(part: Buffer, _encoding, done) {
      written += part.toString();
      done();
    },
  });
  const [short, ordinary]: [string[], string[]] = [[], []];
  let answer: (() => void) | undefined;
  const begun: Begun = {
    id: '',
    result: new Promise<void>((resolve) => (answer = resolve)),
    responseTo: () => ({ status: 201, headerLines: '', json: '1' }),
    refusalFor: () => undefined,
    finishWith: () => Promise.resolve(),
    leave: () => undefined,
    abandon: () => undefined,
  };
  const route = (_request: IncomingMessage, body: Buffer | undefined): Begun | undefined =>
    short.push(String(body)) === 1 ? begun : undefined;
  try {
    server.on('request', (request, response) => {
      request.on('data', (part) => ordinary.push(String(part))).on('end', () => response.writeHead(202).end());
    });
    takePlainRequests(Object.defineProperty(server, 'listening', { value: true }), () => route);
    server.emit('listening');
    server.emit('connection', Object.assign(socket, { setTimeout: () => socket }));

    socket.emit('data', post('first'));
    if (short.join() !== 'first') return 'its parser does not pass requests on';
    socket.emit('timeout');
    server.closeIdleConnections();
    if (socket.destroyed) return 'it takes a connection with a request in progress for idle';
    answer!();
    await setImmediate();

    socket.emit('data', post('second'));
    await setImmediate();
    const statuses = written.match(/(?<=HTTP\/1\.1 )\d+/g) ?? [];
    if (ordinary.join() !== 'second' || statuses.join() !== '201,202') return 'it does not take a request back';
    return undefined;
  } catch (error) {
    return String(error);
  } finally {
    socket.destroy();
    server.close();
  }
}
