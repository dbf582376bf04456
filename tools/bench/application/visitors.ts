import { setTimeout as pause } from 'node:timers/promises';
import type { Random } from '@engram/kernel';
import { HttpConnection } from '../http-connection.js';

/** What a page does besides reading its session: it comes after a pause, changes the session, logs a new visitor in, or takes a lock. */
export type Kind = 'pause' | 'change' | 'login' | 'lock';

export interface Visits {
  /** Each request is one of these. Without them, one request in twenty changes its session. */
  readonly kinds?: readonly Kind[];
  readonly forMs: number;
  /** Requests a second, at random moments. Without it, `inFlight` are open. */
  readonly rate?: number;
  readonly inFlight?: number;
  readonly requestsMax?: number;
  /** Whether each handler holds its event loop for 5 to 20 ms. */
  readonly blocks?: boolean;
  /** Whether the first process gets no requests. */
  readonly sparesFirst?: boolean;
}

const groups = {
  steady: { users: 1_000, maxAge: 86_400_000 },
  /** They take turns. At 100 requests a second, each pauses for 2 % of `maxAge`, like 36 s of half an hour. */
  pausing: { users: 200, maxAge: 100_000 },
};

/** Logged-in users, each of whom visits any process. */
export class Visitors {
  readonly #urls: readonly string[];
  readonly #idle: HttpConnection[][];
  readonly #headers = { steady: [] as string[], pausing: [] as string[] };
  #pauses = 0;

  constructor(ports: readonly number[]) {
    this.#urls = ports.map((port) => `http://127.0.0.1:${port}`);
    this.#idle = ports.map(() => []);
  }

  async logIn(group: keyof typeof groups): Promise<void> {
    const { users, maxAge } = groups[group];
    await Promise.all(
      Array.from({ length: 20 }, async (_, first) => {
        for (let user = first; user < users; user += 20) {
          const response = await fetch(`${this.#urls[user % 3]}/login/${maxAge}`, { headers: { 'x-user': `${user}` } });
          await response.json();
          this.#headers[group][user] =
            `x-user: ${user}\r\ncookie: ${response.headers.getSetCookie()[0]!.split(';')[0]}`;
        }
      }),
    );
  }

  /** Resolves to the sorted latencies. A response other than 200 rejects. */
  async visit(
    { kinds, forMs, rate, inFlight = 64, requestsMax = Infinity, blocks, sparesFirst }: Visits,
    random: Random,
  ): Promise<number[]> {
    const [tookMs, beganAt, open] = [[] as number[], performance.now(), [] as Promise<void>[]];
    const request = async (): Promise<void> => {
      const at = sparesFirst ? 1 + random.below(2) : random.below(3);
      const [path, headers] = this.#requestOf(kinds && random.pick(kinds), blocks ? 5 + random.below(16) : 0, random);
      const bytes = Buffer.from(`GET ${path} HTTP/1.1\r\nhost: bench\r\n${headers}\r\n\r\n`);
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
    if (rate === undefined) open.push(...Array.from({ length: inFlight }, loop));
    else
      for (let dueAt = beganAt; dueAt < beganAt + forMs; dueAt -= (1_000 / rate) * Math.log(1 - random.float())) {
        const earlyMs = dueAt - performance.now();
        if (earlyMs > 0) await pause(earlyMs);
        open.push(request());
      }
    await Promise.all(open);
    return tookMs.sort((a, b) => a - b);
  }

  #requestOf(kind: Kind | undefined, blockMs: number, random: Random): [path: string, headers: string] {
    const { steady, pausing } = this.#headers;
    if (kind === 'login') return [`/login/${groups.steady.maxAge}`, `x-user: ${random.below(steady.length)}`];
    if (kind === 'lock') return ['/locked', random.pick(steady)];
    const path = `/page/${blockMs}/${kind === 'change' || random.chance(0.05)}`;
    return [path, kind === 'pause' ? pausing[this.#pauses++ % pausing.length]! : random.pick(steady)];
  }
}
