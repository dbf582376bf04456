import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { largeAnswerBytes, type Admission } from './admission.js';
import type { HttpServer } from './context.js';

/**
 * Limits the memory that answers use, because a client may request much and read nothing. Pipelined requests on one
 * connection run one after the other, each after the previous answer was sent. Large answers of reads count toward
 * the limit until they are sent. A client that reads nothing for `bodyTimeoutMs` loses its connection.
 */
export function boundAnswers(server: HttpServer, waiting: Admission, bodyTimeoutMs: number): void {
  const latest = new WeakMap<Socket, ServerResponse>();
  server.addHook('onRequest', ({ raw: { socket } }, { raw: answer }, done) => {
    const before = latest.get(socket);
    latest.set(socket, answer);
    if (before === undefined || before.writableFinished) done();
    // Without a connection there is no client to answer.
    else before.once('close', () => void (socket.destroyed || done()));
  });
  server.addHook('onSend', (request, { raw: answer }, payload, done) => {
    const bytes = typeof payload === 'string' || Buffer.isBuffer(payload) ? payload.length : 0;
    if (bytes < largeAnswerBytes) return done(null, payload);
    // A completed write cannot be undone, so its answer is never refused.
    const { operation, answersReads = false } = request.routeOptions.config;
    const isRead = request.method === 'GET' || operation === 'recall' || answersReads;
    if (!isRead || request.raw.socket.destroyed) return done(null, payload);
    try {
      answer.once('close', waiting.enter(bytes, 'other'));
      answer.setTimeout(bodyTimeoutMs, () => void answer.destroy());
      done(null, payload);
    } catch (error) {
      done(error as Error);
    }
  });
}
