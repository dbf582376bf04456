import { Transform, type Readable } from 'node:stream';
import type { OperationName } from '@engram/engine/internal/node';
import { nextTurn } from '@engram/kernel/internal/node';
import { errorCodes, type FastifyRequest } from 'fastify';
import type { Admission } from './admission.js';
import type { HttpServer } from './context.js';
import { readJson, readShortJson } from '@engram/contract/requests/json-body';
import type { HttpLimits } from './limits.js';

/** Registers the content types of bodies. Any other type is answered with 415 before the body is read. */
export function readBodies(server: HttpServer): void {
  server.removeAllContentTypeParsers();
  // A missing body is not invalid JSON: routes without a body accept it, and the others report that they need one.
  server.addContentTypeParser('application/json', { parseAs: 'buffer' }, (_request, body: Buffer, done) => {
    const value = readShortJson(body);
    if (value !== undefined || body.length === 0) done(null, value);
    else readJson(body).then((read) => done(null, read), done);
  });
}

/**
 * Reads a body into one buffer. The parts are copied as they arrive, because copying everything at the end would
 * block all other requests. The buffer at most doubles, so that its size is bounded by the bytes that arrived.
 */
export async function readWhole(
  request: Pick<FastifyRequest, 'headers'>,
  body: AsyncIterable<Buffer>,
  bytesMax: number,
): Promise<Buffer> {
  const tooLarge = (bytes: number): void => {
    if (bytes > bytesMax) throw new errorCodes.FST_ERR_CTP_BODY_TOO_LARGE();
  };
  tooLarge(Number(request.headers['content-length'] ?? 0));
  let whole = Buffer.allocUnsafeSlow(stepBytes);
  let length = 0;
  for await (const part of body) {
    tooLarge(length + part.length);
    if (length + part.length > whole.length) {
      const larger = Buffer.allocUnsafeSlow(Math.max(length + part.length, Math.min(2 * whole.length, bytesMax)));
      for (let at = 0; at < length; at += copiedBytesPerTurn) {
        if (at > 0) await nextTurn();
        whole.copy(larger, at, at, Math.min(length, at + copiedBytesPerTurn));
      }
      whole = larger;
    }
    length += part.copy(whole, length);
  }
  return whole.subarray(0, length);
}

/** A copy into new pages takes up to 3 ms for each MiB. */
const copiedBytesPerTurn = 2 * 2 ** 20;

/** A large Content-Length costs the client nothing. A larger body is therefore counted in steps, as it arrives. */
const stepBytes = 262_144;

/** The share of one body in the memory limit for all bodies. */
class BodyShare {
  readonly #admission: Admission;
  readonly #leaves: (() => void)[];

  /** @throws EngramError `overloaded` */
  constructor(admission: Admission, bytes: number, kind: 'store' | 'other') {
    this.#admission = admission;
    this.#leaves = [admission.enter(Math.min(bytes, stepBytes), kind)];
  }

  /** @throws EngramError `overloaded` */
  hold(bytes: number): void {
    while (this.#leaves.length * stepBytes < bytes) this.#leaves.push(this.#admission.enter(stepBytes, 'other'));
    while (this.#leaves.length > 1 && (this.#leaves.length - 1) * stepBytes >= bytes) this.#leaves.pop()!();
  }

  leave(): void {
    while (this.#leaves.length > 0) this.#leaves.pop()!();
  }
}

/** Counts the bytes of a body as they arrive: all of them, or for a stream those of the incomplete last line. */
function counted(body: Readable, share: BodyShare, isStream: boolean): Readable {
  let held = 0;
  const counting: Transform & { receivedEncodedLength?: number } = new Transform({
    transform(chunk: Buffer, _encoding, next) {
      const lineEnd = isStream ? chunk.lastIndexOf(0x0a) : -1;
      held = lineEnd < 0 ? held + chunk.length : chunk.length - lineEnd - 1;
      // The framework compares this with the Content-Length.
      counting.receivedEncodedLength! += chunk.length;
      try {
        share.hold(held);
        next(null, chunk);
      } catch (error) {
        next(error as Error);
      }
    },
  });
  counting.receivedEncodedLength = 0;
  body.once('error', (error) => counting.destroy(error));
  return body.pipe(counting);
}

/**
 * Admits or refuses a request with a body before the body is read, and aborts a body that takes too long. The
 * request counts toward the limits until its answer is closed.
 */
export function admitBodies(
  server: HttpServer,
  admission: Admission,
  { bodyBytesMax, lineBytesMax, bodyTimeoutMs }: Required<HttpLimits>,
): void {
  /** Of bodies that are counted as they arrive. */
  const shares = new WeakMap<FastifyRequest, BodyShare>();
  server.addHook('preParsing', (request, _reply, payload, done) => {
    const share = shares.get(request);
    done(null, share ? counted(payload, share, isStream(request)) : payload);
  });
  server.addHook('onRequest', (request, reply, done) => {
    const { raw, headers, routeOptions } = request;
    if (!hasBody(headers)) return done();
    // A stream holds one line at a time, whatever its length. Only the request timeout applies to it.
    const endless = isStream(request);
    // A body that is announced as too large is refused later by the body limit, with a better message.
    const announced = Number(headers['content-length'] ?? Infinity);
    const bytes = endless ? lineBytesMax : Math.min(announced, routeOptions.bodyLimit);
    let share: BodyShare;
    try {
      share = new BodyShare(admission, bytes, kindOf(routeOptions.config.operation));
      if (announced > stepBytes) shares.set(request, share);
    } catch (error) {
      return done(error as Error);
    }
    // Reuses the error of Node.js for a late request, so that both get the same answer.
    const giveUp = (): void =>
      void (
        raw.complete ||
        server.server.emit(
          'clientError',
          Object.assign(new Error('the body is late'), { code: 'ERR_HTTP_REQUEST_TIMEOUT' }),
          raw.socket,
        )
      );
    const late = endless
      ? undefined
      : setTimeout(giveUp, bodyTimeoutMs * Math.max(1, Math.ceil(bytes / bodyBytesMax))).unref();
    reply.raw.on('close', () => {
      share.leave();
      clearTimeout(late);
    });
    done();
  });
}

export function kindOf(operation: OperationName | undefined): 'store' | 'other' {
  return operation === 'store' || operation === 'store_batch' ? 'store' : 'other';
}

function isStream({ headers }: FastifyRequest): boolean {
  return headers['content-type']?.startsWith('application/x-ndjson') === true;
}

export function hasBody(headers: FastifyRequest['headers']): boolean {
  return headers['content-length'] !== undefined || headers['transfer-encoding'] !== undefined;
}
