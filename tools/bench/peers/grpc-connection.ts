/**
 * Unary gRPC calls of one method over one HTTP/2 connection. Like `HttpConnection` it does far less than a real client,
 * which would take a good part of the cores from the servers that it measures.
 */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';

const [DATA, HEADERS, RST_STREAM, SETTINGS, PING, WINDOW_UPDATE] = [0, 1, 3, 4, 6, 8];
const [END_STREAM, ACK, END_HEADERS] = [1, 1, 4];
const CANCEL = Buffer.from([0, 0, 0, 8]);
const HEAD_BYTES = 9;

/** It does not count flow control: a call must be small, and a connection must receive less than 1 GiB. */
export class GrpcConnection {
  readonly #socket: Socket;
  readonly #calls = new Map<number, { resolve(response: Buffer | undefined): void; reject(error: Error): void }>();
  #headers: Buffer;
  #stream = -1;
  #unread: Buffer = Buffer.alloc(0);
  #unsent: Buffer[] = [];

  static async open(url: string, path: string): Promise<GrpcConnection> {
    const connection = new GrpcConnection(new URL(url), path);
    await once(connection.#socket, 'connect');
    return connection;
  }

  private constructor({ hostname, port, host }: URL, path: string) {
    const headers = {
      ':method': 'POST',
      ':scheme': 'http',
      ':path': path,
      ':authority': host,
      'content-type': 'application/grpc',
      te: 'trailers',
    };
    // HPACK: the first call adds these literals to the server's table, and later calls name their places in it.
    const literal = (text: string): number[] => [text.length, ...Buffer.from(text)];
    this.#headers = Buffer.from(
      Object.entries(headers).flatMap(([name, value]) => [0x40, ...literal(name), ...literal(value)]),
    );
    this.#socket = connect({ host: hostname, port: Number(port), noDelay: true });
    this.#socket.write('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
    this.#send(SETTINGS, 0, 0, Buffer.alloc(0));
    this.#send(WINDOW_UPDATE, 0, 0, Buffer.from([0x40, 0, 0, 0]));
    this.#socket.on('data', (chunk: Buffer) => this.#read(chunk));
    this.#socket.on('error', () => undefined);
    this.#socket.on('close', () => {
      for (const call of this.#calls.values())
        call.reject(new Error(`the server closed a connection in the middle of ${path}`));
    });
  }

  /** Resolves to whether the response has a message, which only a successful one has. */
  async call(message: Buffer): Promise<boolean> {
    return (await this.respond(message)) !== undefined;
  }

  /** Resolves to the first frame of the response's message, if it has one. */
  respond(message: Buffer): Promise<Buffer | undefined> {
    if (this.#socket.destroyed) return Promise.reject(new Error('the gRPC connection is closed'));
    this.#send(HEADERS, END_HEADERS, (this.#stream += 2), this.#headers);
    this.#headers = indexedHeaders;
    this.#send(DATA, END_STREAM, this.#stream, message);
    return new Promise((resolve, reject) => this.#calls.set(this.#stream, { resolve, reject }));
  }

  /** Returns a function that cancels the latest call, whose promise then stays pending. */
  cancellerOfLast(): () => void {
    const stream = this.#stream;
    return () => void (this.#calls.delete(stream) && this.#send(RST_STREAM, 0, stream, CANCEL));
  }

  close(): void {
    this.#socket.destroy();
  }

  #send(type: number, flags: number, stream: number, payload: Buffer): void {
    const head = Buffer.allocUnsafe(HEAD_BYTES);
    head.writeUInt32BE(payload.length * 256 + type);
    head[4] = flags;
    head.writeUInt32BE(stream, 5);
    if (this.#unsent.length === 0) process.nextTick(() => this.#socket.write(Buffer.concat(this.#unsent.splice(0))));
    this.#unsent.push(head, payload);
  }

  #read(chunk: Buffer): void {
    const bytes = this.#unread.length > 0 ? Buffer.concat([this.#unread, chunk]) : chunk;
    let at = 0;
    while (at + HEAD_BYTES <= bytes.length) {
      const end = at + HEAD_BYTES + bytes.readUIntBE(at, 3);
      if (end > bytes.length) break;
      const [type, flags, stream] = [bytes[at + 3]!, bytes[at + 4]!, bytes.readUInt32BE(at + 5)];
      if (type === DATA || type === RST_STREAM || (type === HEADERS && flags & END_STREAM)) {
        this.#calls.get(stream)?.resolve(type === DATA ? bytes.subarray(at + HEAD_BYTES, end) : undefined);
        this.#calls.delete(stream);
      } else if ((type === SETTINGS || type === PING) && !(flags & ACK))
        this.#send(type, ACK, 0, bytes.subarray(type === PING ? at + HEAD_BYTES : end, end));
      at = end;
    }
    this.#unread = bytes.subarray(at);
  }
}

const indexedHeaders = Buffer.from([67, 66, 65, 64, 63, 62].map((place) => 0x80 | place));

const varint = (number: number): number[] =>
  number < 128 ? [number] : [0x80 | (number & 127), ...varint(number >> 7)];

/** A framed protobuf message whose fields 1, 2, … are these bytes, or these integers below 2^31. */
export function grpcMessage(...fields: readonly (Buffer | number)[]): Buffer {
  const body = Buffer.concat(
    fields.flatMap((field, at) =>
      typeof field === 'number'
        ? [Buffer.from([(at + 1) << 3, ...varint(field)])]
        : [Buffer.from([((at + 1) << 3) | 2, ...varint(field.length)]), field],
    ),
  );
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(body.length, 1);
  return Buffer.concat([prefix, body]);
}
