/** A connection of a load generator. It does far less than an HTTP client, which leaves the cores to the servers. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { AnswerReader } from '@engram/cli/bench';

/** What is sent, and which answers are expected. */
export interface Requests {
  readonly path: string;
  /** Sent in turn, repeatedly. */
  readonly bodies: readonly Buffer[];
  /** Any other status ends the load with an error, because refusals are fast and would look like good performance. */
  readonly expectStatus: number;
  /** Whether the answers 429, 503 and 504 are allowed. They are counted apart. @default false */
  readonly mayRefuse?: boolean;
  /** Checks a received answer, and throws to end the load. The body is valid only during the call. */
  readonly check?: (body: Buffer) => void;
}

/** Whether a status means that the server cannot accept the request at the moment. */
function isRefusal(status: number): boolean {
  return status === 429 || status === 503 || status === 504;
}

/** The complete requests for one server. */
export function requestBytes(url: string, { path, bodies }: Requests): readonly Buffer[] {
  const head = `POST ${path} HTTP/1.1\r\nhost: ${new URL(url).host}\r\ncontent-type: application/json\r\ncontent-length: `;
  return bodies.map((body) => Buffer.concat([Buffer.from(`${head}${body.length}\r\n\r\n`), body]));
}

const READ_BUFFER_BYTES = 65_536;

/** Has one request in flight at a time. */
export class HttpConnection {
  readonly #socket: Socket;
  #waiting: { resolve(isAccepted: boolean): void; reject(error: Error): void } | undefined;
  #failure: Error | undefined;

  static async open(url: string, requests: Requests): Promise<HttpConnection> {
    const connection = new HttpConnection(new URL(url), requests);
    await once(connection.#socket, 'connect');
    return connection;
  }

  private constructor({ hostname, port }: URL, { path, expectStatus, mayRefuse = false, check }: Requests) {
    const reader = new AnswerReader((status, body) => {
      const isAccepted = status === expectStatus;
      if (isAccepted) check?.(body);
      else if (!mayRefuse || !isRefusal(status))
        throw new Error(`${path} answered ${status} instead of ${expectStatus}: ${body.toString().slice(0, 500)}`);
      this.#waiting?.resolve(isAccepted);
    });
    this.#socket = connect({
      host: hostname,
      port: Number(port),
      noDelay: true,
      // A fixed buffer per connection avoids the cost of Node's streams.
      onread: {
        buffer: Buffer.alloc(READ_BUFFER_BYTES),
        callback: (bytes, buffer) => {
          try {
            reader.push(Buffer.from(buffer.buffer, buffer.byteOffset, bytes));
          } catch (error) {
            this.#fail(error as Error);
          }
          return true;
        },
      },
    });
    this.#socket.on('error', (error) => this.#fail(error));
    this.#socket.on('close', () => this.#fail(new Error(`the server closed a connection in the middle of ${path}`)));
  }

  /** Resolves to false if the server refuses the request for now. Rejects for any other answer that was not expected. */
  ask(request: Buffer): Promise<boolean> {
    return new Promise((resolve, reject) => {
      if (this.#failure) return reject(this.#failure);
      this.#waiting = { resolve, reject };
      this.#socket.write(request);
    });
  }

  close(): void {
    this.#socket.destroy();
  }

  #fail(error: Error): void {
    this.#failure ??= error;
    this.#waiting?.reject(this.#failure);
    this.close();
  }
}
