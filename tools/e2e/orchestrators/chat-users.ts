/** Users of the chat. They repeat a request only if its pod was deleted under it, which no store can prevent. */
import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { request } from 'undici';
import { until } from './programs.js';

export class ChatUsers {
  readonly failures: string[] = [];
  readonly #hosts: () => readonly string[];
  readonly #stays: (host: string) => boolean;
  readonly #cookies: string[] = [];
  #tally = { requests: 0, cut: 0, slowestMs: 0 };

  constructor(hosts: () => readonly string[], stays: (host: string) => boolean) {
    this.#hosts = hosts;
    this.#stays = stays;
  }

  async logIn(): Promise<void> {
    this.#cookies.push(await this.#ask('/login', '', crypto.randomUUID()));
  }

  /** Logs in, visits and writes while `change` runs, and then tries every login. Resolves to a summary. */
  async during(change: () => Promise<unknown>): Promise<string> {
    this.#tally = { requests: 0, cut: 0, slowestMs: 0 };
    const [began, failedBefore, over] = [performance.now(), this.failures.length, new AbortController()];
    const anyone = (): string => this.#cookies[randomInt(this.#cookies.length)]!;
    const repeat = async (pauseMs: number, call: () => Promise<unknown>): Promise<void> => {
      for (; !over.signal.aborted; await sleep(pauseMs))
        await call().catch(({ message }: Error) => this.failures.push(message));
    };
    await Promise.all([
      repeat(500, () => this.logIn()),
      repeat(100, () => this.#ask('/me', anyone())),
      repeat(500, () => this.#ask('/messages', anyone(), 'Hello')),
      change().finally(() => over.abort()),
    ]);
    const seconds = (performance.now() - began) / 1_000;
    const { requests, cut, slowestMs } = this.#tally;
    for (const cookie of this.#cookies) await this.#ask('/me', cookie);
    return `${seconds.toFixed(0).padStart(4)} s  ${this.failures.length - failedBefore} of ${requests} requests failed, ${cut} ended with their pod, slowest ${slowestMs.toFixed(0)} ms; all ${this.#cookies.length} users are logged in`;
  }

  /** Resolves to the cookie that the response sets. */
  async #ask(path: string, cookie: string, body: string | null = null): Promise<string> {
    await until('a ready pod', () => this.#hosts().some(this.#stays));
    const hosts = this.#hosts().filter(this.#stays);
    const [host, began] = [hosts[randomInt(hosts.length)]!, performance.now()];
    this.#tally.requests++;
    try {
      const response = await request(`http://${host}:8300${path}`, {
        method: body ? 'POST' : 'GET',
        headers: { cookie, 'content-type': 'text/plain' },
        body,
        reset: true,
        signal: AbortSignal.timeout(30_000),
      });
      const text = await response.body.text();
      this.#tally.slowestMs = Math.max(this.#tally.slowestMs, performance.now() - began);
      assert.equal(response.statusCode, 200, `${path} at ${host}: ${response.statusCode} ${text}`);
      return String(response.headers['set-cookie']).split(';')[0]!;
    } catch (error) {
      if (error instanceof assert.AssertionError || this.#stays(host)) throw error;
      this.#tally.cut++;
      return this.#ask(path, cookie, body);
    }
  }
}
