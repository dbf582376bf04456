import { once } from 'node:events';
import { connect, type Socket } from 'node:net';

interface Response {
  readonly error?: unknown;
  readonly cluster?: { readonly leader?: string; readonly replicas?: readonly { readonly current: boolean }[] };
}

/** Requests in the text protocol of NATS. It does little else, because it shares the CPU with the servers. */
export class NatsClient {
  readonly #socket: Socket;
  readonly #waiting = new Map<string, (response: Response) => void>();
  #requests = 0;
  #unsent = '';
  #unread = '';

  static async connect(port: number): Promise<NatsClient> {
    const socket = connect({ port, host: '127.0.0.1', noDelay: true });
    await once(socket, 'connect');
    return new NatsClient(socket);
  }

  private constructor(socket: Socket) {
    this.#socket = socket.setEncoding('latin1').setTimeout(3_000);
    socket.on('data', (text: string) => this.#received(text));
    for (const event of ['error', 'timeout', 'close'])
      socket.on(event, () => this.#waiting.forEach((settle) => settle({ error: `no response: ${event}` })));
    socket.write(`CONNECT {"verbose":false}\r\nSUB r${socket.localPort}.* 1\r\n`);
  }

  request(subject: string, body: string): Promise<Response> {
    const replyTo = `r${this.#socket.localPort}.${++this.#requests}`;
    if (this.#unsent === '') process.nextTick(() => (this.#socket.write(this.#unsent), (this.#unsent = '')));
    this.#unsent += `PUB ${subject} ${replyTo} ${body.length}\r\n${body}\r\n`;
    return new Promise((resolve, reject) =>
      this.#waiting.set(replyTo, (response) => {
        this.#waiting.delete(replyTo);
        if (response.error) reject(new Error(`${subject}: ${JSON.stringify(response.error)}`));
        else resolve(response);
      }),
    );
  }

  close(): void {
    this.#socket.destroy();
  }

  #received(text: string): void {
    const lines = (this.#unread + text).split('\r\n');
    this.#unread = lines.splice(lines.at(-2)?.startsWith('MSG ') ? -2 : -1).join('\r\n');
    for (const [at, line] of lines.entries()) {
      if (line === 'PING') this.#socket.write('PONG\r\n');
      if (line.startsWith('MSG ')) this.#waiting.get(line.split(' ')[1]!)?.(JSON.parse(lines[at + 1]!) as Response);
    }
  }
}
