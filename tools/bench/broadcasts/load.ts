import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';

/** What one member sends in one step of the benchmark. */
export interface Plan {
  readonly step: number;
  readonly startMs: number;
  /** With 0, each broadcast is sent when the one before it was accepted. */
  readonly everyMs: number;
  readonly count: number;
}

/** What one member has received in a step. */
export interface Tally {
  readonly distinct: number;
  readonly repeated: number;
}

/** The same in all processes of a machine. */
export const nowMs = (): number => Number(process.hrtime.bigint() / 1_000n) / 1_000;

const behindMsMax = 3_000;
const payloadBytes = 100;
const noise = randomBytes(49_152).toString('base64');

/** The application of one member. A delay counts from when the broadcast was due, so a late sender hides nothing. */
export class Load {
  readonly #member: number;
  readonly #broadcast: (text: string) => Promise<void>;
  #step = 0;
  #delaysMs = new Map<number, number>();
  #repeated = 0;

  constructor(member: number, broadcast: (text: string) => Promise<void>) {
    this.#member = member;
    this.#broadcast = broadcast;
  }

  /** Counts only this step from now on. */
  expect(step: number): void {
    this.#step = step;
    this.#delaysMs = new Map();
    this.#repeated = 0;
  }

  /** Returns how many it has sent, which is fewer if it falls too far behind. A refused one counts, and never arrives. */
  async send({ step, startMs, everyMs, count }: Plan): Promise<number> {
    for (let index = 0; index < count; index++) {
      const dueMs = startMs + index * everyMs;
      if (nowMs() - dueMs > behindMsMax) return index;
      while (dueMs > nowMs()) await sleep(dueMs - nowMs());
      const padding = noise.slice(Math.random() * (noise.length - payloadBytes));
      const text = `${step} ${this.#member} ${index} ${dueMs.toFixed(2)} `.padEnd(payloadBytes, padding);
      await this.#broadcast(text).catch(() => undefined);
    }
    return count;
  }

  receive(text: string): void {
    const [step, member, index, dueMs] = text.split(' ', 4).map(Number) as [number, number, number, number];
    // Serf also delivers an event to its sender.
    if (step !== this.#step || member === this.#member) return;
    const id = index * 256 + member;
    if (this.#delaysMs.has(id)) this.#repeated++;
    else this.#delaysMs.set(id, nowMs() - dueMs);
  }

  tally(): Tally {
    return { distinct: this.#delaysMs.size, repeated: this.#repeated };
  }

  delaysMs(): number[] {
    return [...this.#delaysMs.values()];
  }
}
