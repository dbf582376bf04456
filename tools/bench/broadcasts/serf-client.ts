import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { Packr } from '@engram/kernel/internal/packr';

interface Received {
  readonly Seq?: number;
  readonly Error?: string;
  readonly Payload?: string | Uint8Array;
}

const packr = new Packr({ useRecords: false }) as Packr & { unpackMultiple(bytes: Uint8Array): Received[] };

/** The RPC protocol of a Serf agent: msgpack maps, a header and then a body. */
export class SerfClient {
  readonly #socket: Socket;
  readonly #pending = new Map<number, (error: string | undefined) => void>();
  #unread = Buffer.alloc(0);
  #seq = 0;

  private constructor(socket: Socket, onEvent: (text: string) => void) {
    this.#socket = socket;
    socket.on('data', (bytes: Buffer) => {
      for (const { Seq = 0, Error: error, Payload } of this.#read(bytes)) {
        if (Payload !== undefined) onEvent(Buffer.from(Payload).toString());
        this.#pending.get(Seq)?.(error);
        this.#pending.delete(Seq);
      }
    });
  }

  /** Waits up to half a minute for the agent to listen, and subscribes to its user events. */
  static async open(port: number, onEvent: (text: string) => void): Promise<SerfClient> {
    for (let attempt = 1; ; attempt++) {
      const socket = connect({ host: '127.0.0.1', port, noDelay: true });
      try {
        await once(socket, 'connect');
      } catch (error) {
        if (attempt === 600) throw error;
        await sleep(50);
        continue;
      }
      const client = new SerfClient(socket, onEvent);
      await client.#call('handshake', { Version: 1 });
      await client.#call('stream', { Type: 'user' });
      return client;
    }
  }

  /** Coalescing would delay events, and keep only the last of a name. */
  broadcast(text: string): Promise<void> {
    return this.#call('event', { Name: 'evict', Payload: text, Coalesce: false });
  }

  #call(command: string, body: object): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#pending.set(++this.#seq, (error) => (error ? reject(new Error(`serf ${command}: ${error}`)) : resolve()));
      this.#socket.write(Buffer.concat([packr.pack({ Command: command, Seq: this.#seq }), packr.pack(body)]));
    });
  }

  #read(bytes: Buffer): readonly Received[] {
    this.#unread = Buffer.concat([this.#unread, bytes]);
    try {
      const values = packr.unpackMultiple(this.#unread);
      this.#unread = Buffer.alloc(0);
      return values;
    } catch (error) {
      if ((error as { incomplete?: boolean }).incomplete) return [];
      throw error;
    }
  }
}
