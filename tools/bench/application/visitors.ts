import { setTimeout as pause } from 'node:timers/promises';
import type { Random } from '@engram/kernel';
import { HttpConnection } from '../http-connection.js';

export interface Visits {
  readonly forMs: number;
  /** Requests a second, at random moments. Without it, 64 are in flight. */
  readonly rate?: number;
  readonly requestsMax?: number;
  /** Whether each handler holds its event loop for 5 to 20 ms. */
  readonly blocks?: boolean;
  /** Whether the first process gets no requests. */
  readonly sparesFirst?: boolean;
}

const users = 1_000;

/** Logged-in users, each of whom visits any process. One request in twenty changes its session. */
export class Visitors {
  readonly #urls: readonly string[];
  readonly #idle: HttpConnection[][];
  readonly #headers: string[] = [];

  constructor(ports: readonly number[]) {
    this.#urls = ports.map((port) => `http://127.0.0.1:${port}`);
    this.#idle = ports.map(() => []);
  }

  async logIn(): Promise<void> {
    await Promise.all(
      Array.from({ length: 20 }, async (_, first) => {
        for (let user = first; user < users; user += 20) {
          const response = await fetch(`${this.#urls[user % 3]}/login`, { headers: { 'x-user': `${user}` } });
          await response.json();
          this.#headers[user] = `x-user: ${user}\r\ncookie: ${response.headers.getSetCookie()[0]!.split(';')[0]}`;
        }
      }),
    );
  }

  /** Resolves to the sorted latencies. A response other than 200 rejects. */
  async visit({ forMs, rate, requestsMax = Infinity, blocks, sparesFirst }: Visits, random: Random): Promise<number[]> {
    const [tookMs, beganAt, open] = [[] as number[], performance.now(), [] as Promise<void>[]];
    const request = async (): Promise<void> => {
      const at = sparesFirst ? 1 + random.below(2) : random.below(3);
      const path = `/page/${blocks ? 5 + random.below(16) : 0}/${random.chance(0.05)}`;
      const bytes = Buffer.from(`GET ${path} HTTP/1.1\r\nhost: bench\r\n${random.pick(this.#headers)}\r\n\r\n`);
      const sentAt = performance.now();
      const connection =
        this.#idle[at]!.pop() ?? (await HttpConnection.open(this.#urls[at]!, { path, bodies: [], expectStatus: 200 }));
      await connection.ask(bytes);
      tookMs.push(performance.now() - sentAt);
      this.#idle[at]!.push(connection);
    };
    const loop = async (): Promise<void> => {
      while (performance.now() < beganAt + forMs && tookMs.length < requestsMax) await request();
    };
    if (rate === undefined) open.push(...Array.from({ length: 64 }, loop));
    else
      for (let dueAt = beganAt; dueAt < beganAt + forMs; dueAt -= (1_000 / rate) * Math.log(1 - random.float())) {
        const earlyMs = dueAt - performance.now();
        if (earlyMs > 0) await pause(earlyMs);
        open.push(request());
      }
    await Promise.all(open);
    return tookMs.sort((a, b) => a - b);
  }
}
