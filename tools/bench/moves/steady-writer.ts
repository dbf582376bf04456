/** A client that writes at a fixed rate to the nodes in rotation, without ids or retries. */
import { request } from 'undici';
import type { Target } from '../node-cost.js';

const spaces = Array.from({ length: 60 }, (_, at) => `space-${at}`);
const everyMs = 50;

export interface Writes {
  readonly sent: number;
  /** The response or the error of each write that failed. */
  readonly failures: readonly string[];
}

export class SteadyWriter {
  readonly #nodes: ReadonlySet<Target>;
  readonly #acknowledged = new Set<string>();
  #count = 0;

  constructor(nodes: ReadonlySet<Target>) {
    this.#nodes = nodes;
  }

  async fill(memories: number): Promise<void> {
    for (let at = 0; at < memories; at++) {
      const failure = await this.#write();
      if (failure !== undefined) throw new Error(`A write to the new cluster failed: ${failure}`);
    }
  }

  async during(work: () => Promise<void>): Promise<Writes> {
    const writes: Promise<string | undefined>[] = [];
    const timer = setInterval(() => writes.push(this.#write()), everyMs);
    await work().finally(() => clearInterval(timer));
    const outcomes = await Promise.all(writes);
    return { sent: writes.length, failures: outcomes.filter((failure) => failure !== undefined) };
  }

  /** How many acknowledged memories the cluster does not list. */
  async countLost(): Promise<number> {
    const missing = new Set(this.#acknowledged);
    const [node] = this.#nodes;
    for (const space of spaces) {
      const { body } = await request(`${node!.url}/api/v1/memory?space=${space}&limit=1000`);
      for (const { content } of (await body.json()) as { content: string }[]) missing.delete(content);
    }
    return missing.size;
  }

  /** Resolves to the reason of a failure. */
  async #write(): Promise<string | undefined> {
    const at = this.#count++;
    const nodes = [...this.#nodes];
    const content = `Delivery ${at}`;
    try {
      const { statusCode, body } = await request(`${nodes[at % nodes.length]!.url}/api/v1/memory`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ content, memory_space: spaces[at % spaces.length] }),
      });
      const text = await body.text();
      if (statusCode !== 201) return `${statusCode} ${text}`;
    } catch (error) {
      return String(error);
    }
    this.#acknowledged.add(content);
    return undefined;
  }
}
