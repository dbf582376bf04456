import { connect, type Socket } from 'node:net';

/** One connection to Redis, for ASCII values without line breaks. The commands of one turn of the event loop leave together. */
export class MinimalRedis {
  readonly #socket: Socket;
  readonly #replies: ((reply: string) => void)[] = [];
  #unsent: string[] = [];
  #unread = '';
  /** The writes of this turn, which share a `WAIT`. */
  #writers: (() => void)[] = [];

  constructor(address: string) {
    const { hostname: host, port } = new URL(`redis://${address}`);
    this.#socket = connect({ host, port: Number(port), noDelay: true }).on('data', (bytes: Buffer) =>
      this.#read(bytes),
    );
  }

  call(...words: readonly string[]): Promise<string> {
    return new Promise((resolve) => this.#send(words, resolve));
  }

  /** Resolves when one replica has the write. */
  replicate(...words: readonly string[]): Promise<void> {
    this.#send(words, () => undefined);
    return new Promise((resolve) => void this.#writers.push(resolve));
  }

  #send(words: readonly string[], onReply: (reply: string) => void): void {
    if (this.#unsent.length === 0) process.nextTick(() => this.#flush());
    this.#unsent.push(`*${words.length}`);
    for (const word of words) this.#unsent.push(`$${word.length}`, word);
    this.#replies.push(onReply);
  }

  #flush(): void {
    const writers = this.#writers;
    if (writers.length > 0) this.#send(['WAIT', '1', '0'], () => writers.forEach((resolve) => resolve()));
    this.#socket.write(`${this.#unsent.join('\r\n')}\r\n`, 'latin1');
    [this.#unsent, this.#writers] = [[], []];
  }

  #read(bytes: Buffer): void {
    const lines = (this.#unread + bytes.toString('latin1')).split('\r\n');
    this.#unread = lines.pop()!;
    for (const line of lines) {
      if (line[0] === '-' || line === '$-1') throw new Error(`Redis has replied ${line}`);
      // The length of a value precedes it.
      if (line[0] !== '$') this.#replies.shift()!(line);
    }
  }
}
