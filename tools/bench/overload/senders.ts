/** Callers that do not wait for each other: any number of requests can be in flight. */
import { connect, type Socket } from 'node:net';
import { EngramClient, type EngramError } from '@engram/client';
import { AnswerReader } from '@engram/cli/bench';
import { requestBytes, type Requests } from '../http-connection.js';
import { keyOf } from '../peers/etcd-system.js';
import { GrpcConnection, grpcMessage } from '../peers/grpc-connection.js';

/** After this time a caller gives up. */
export const PATIENCE_MS = 2_000;

/** `refused` certainly had no effect. */
export type Outcome = 'accepted' | 'refused' | 'unanswered';

export interface Sender {
  /** May return a function that gives the request up. */
  send(done: (outcome: Outcome) => void): (() => void) | undefined;
  close(): void;
}

interface Connection {
  readonly socket: Socket;
  done?: ((outcome: Outcome) => void) | undefined;
}

const readBuffer = Buffer.alloc(65_536);

/** As HTTP/1.1 clients do, it opens a connection if none is idle, and closes that of a request which it gives up. */
export function httpSender(url: string, requests: Requests, bytes = requestBytes(url, requests)): Sender {
  const { hostname: host, port } = new URL(url);
  const idle: Connection[] = [];
  let sent = 0;
  const open = (): Connection => {
    const reader = new AnswerReader((status) => {
      const { done } = connection;
      connection.done = undefined;
      idle.push(connection);
      done?.(status === requests.expectStatus ? 'accepted' : status === 429 ? 'refused' : 'unanswered');
    });
    const callback = (length: number): boolean => (reader.push(readBuffer.subarray(0, length)), true);
    const socket = connect({ host, port: Number(port), noDelay: true, onread: { buffer: readBuffer, callback } });
    const connection: Connection = { socket };
    socket.on('close', () => connection.done?.('unanswered'));
    socket.on('error', (error: NodeJS.ErrnoException) => {
      // The load's own lack of sockets must not count against the server.
      if (error.code === 'EMFILE' || error.code === 'EADDRNOTAVAIL') throw error;
    });
    return connection;
  };
  return {
    send(done) {
      while (idle.at(-1)?.socket.destroyed) idle.pop();
      const connection = idle.pop() ?? open();
      connection.done = done;
      connection.socket.write(bytes[sent++ % bytes.length]!);
      return () => void connection.socket.destroy();
    },
    close: () => idle.splice(0).forEach(({ socket }) => socket.destroy()),
  };
}

/** Asks on a new connection each time, as Kubernetes does. */
export function probeSender(url: string, path: string): Sender {
  const request = Buffer.from(`GET ${path} HTTP/1.1\r\nhost: ${new URL(url).host}\r\n\r\n`);
  const { send, close } = httpSender(url, { path, bodies: [], expectStatus: 200 }, [request]);
  return { send: (done) => send((outcome) => (close(), done(outcome))), close };
}

export function clientSender(urls: readonly string[], memories: readonly Buffer[]): Sender {
  const client = new EngramClient({ url: urls, timeoutMs: PATIENCE_MS });
  const drafts = memories.map(
    (json) => JSON.parse(json.toString()) as { memory_space: string; content: string; tags: string[] },
  );
  let sent = 0;
  return {
    send(done) {
      const { memory_space: space, content, tags } = drafts[sent++ % drafts.length]!;
      client.remember(content, { space, tags }).then(
        () => done('accepted'),
        ({ details }: EngramError) => done(details['indeterminate'] ? 'unanswered' : 'refused'),
      );
      return undefined;
    },
    close: () => undefined,
  };
}

export async function etcdSender(url: string, memories: readonly Buffer[]): Promise<Sender> {
  const connection = await GrpcConnection.open(url, '/etcdserverpb.KV/Put');
  const puts = memories.map((value, at) => grpcMessage(Buffer.from(keyOf(at)), value));
  let sent = 0;
  return {
    send(done) {
      connection.call(puts[sent++ % puts.length]!).then(
        (isAccepted) => done(isAccepted ? 'accepted' : 'refused'),
        () => done('unanswered'),
      );
      return connection.cancellerOfLast();
    },
    close: () => connection.close(),
  };
}
