/** Clients of the example service. They repeat no call, so every error counts. */
import { createHash, randomBytes, randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { request } from 'undici';

const hashOf = (blob: Uint8Array): string => createHash('sha256').update(blob).digest('hex');

export class BlobLoad {
  readonly #hosts: () => readonly string[];
  readonly #note: (line: string) => void;
  readonly #acknowledged: string[] = [];
  #ticket = 0;
  #tally = { calls: 0, slowestMs: 0, failures: [] as string[] };

  constructor(hosts: () => readonly string[], note: (line: string) => void) {
    this.#hosts = hosts;
    this.#note = note;
  }

  async fill(megabytes: number): Promise<void> {
    await inParallel(Array.from({ length: 500 }), () => this.#write(Math.ceil((megabytes * 1e6) / 500)));
  }

  /** Writes, reads and locks while `change` runs, and then reads all that was ever acknowledged. */
  async during(change: () => Promise<void>) {
    this.#tally = { calls: 0, slowestMs: 0, failures: [] };
    let isOver = false;
    const repeat = async (pauseMs: number, call: () => Promise<void>): Promise<void> => {
      for (;;) {
        await this.#count(call);
        if (isOver) return;
        await sleep(pauseMs);
      }
    };
    const clients = [
      ...[1, 2, 3].map(() => repeat(200, () => this.#write(100))),
      repeat(100, () => this.#read(this.#acknowledged[randomInt(this.#acknowledged.length)]!)),
      repeat(500, () => this.#takeTicket()),
    ];
    const began = performance.now();
    await change().finally(() => (isOver = true));
    const seconds = (performance.now() - began) / 1_000;
    await Promise.all(clients);
    await inParallel(this.#acknowledged, (hash) => this.#read(hash));
    return { ...this.#tally, seconds, readBack: this.#acknowledged.length };
  }

  async #count(call: () => Promise<void>): Promise<void> {
    const began = performance.now();
    await call().catch(({ message }: Error) => {
      this.#note(message);
      this.#tally.failures.push(message);
    });
    this.#tally.calls++;
    this.#tally.slowestMs = Math.max(this.#tally.slowestMs, performance.now() - began);
  }

  async #write(bytes: number): Promise<void> {
    const blob = randomBytes(bytes);
    await this.#call('POST', '/blobs', blob);
    this.#acknowledged.push(hashOf(blob));
  }

  async #read(hash: string): Promise<void> {
    if (hashOf(await this.#call('GET', `/blobs/${hash}`)) !== hash) throw new Error(`the blob ${hash} has changed`);
  }

  async #takeTicket(): Promise<void> {
    const ticket = Number(await this.#call('POST', '/ticket'));
    if (!(ticket > this.#ticket)) throw new Error(`the token ${ticket} came after ${this.#ticket}`);
    this.#ticket = ticket;
  }

  async #call(method: 'GET' | 'POST', path: string, body: Buffer | null = null): Promise<Buffer> {
    const hosts = this.#hosts();
    if (hosts.length === 0) throw new Error('the Service has no ready pod');
    const url = `http://${hosts[randomInt(hosts.length)]}:8080${path}`;
    try {
      const response = await request(url, { method, body, headersTimeout: 30_000, bodyTimeout: 30_000 });
      const answer = Buffer.from(await response.body.arrayBuffer());
      if (response.statusCode === 404) throw new Error('an acknowledged write is lost');
      if (response.statusCode >= 300) throw new Error(`${response.statusCode} ${answer.toString()}`);
      return answer;
    } catch (cause) {
      throw new Error(`${method} ${url}: ${(cause as Error).message}`, { cause });
    }
  }
}

async function inParallel<Item>(items: readonly Item[], work: (item: Item) => Promise<void>): Promise<void> {
  const rest = items.values();
  await Promise.all(
    Array.from({ length: 8 }, async () => {
      for (const item of rest) await work(item);
    }),
  );
}
