import { EngramError } from '@engram/kernel';
import type { ApiClient, BatchLine } from '@engram/contract/client/api-client';
import type { Terminal } from '@engram/terminal';
import type { Line } from './chunks.js';
import { mayHaveStored, retryableError, withRetries } from './retry.js';

export type Destination = Pick<ApiClient, 'storeLines'> & { readonly timeoutMs?: number };

/** A model makes a node a thousand times slower, so the first request is small. */
const firstLines = 16;
/** The share of its timeout that a request should take. */
const timeoutShare = 1 / 6;

/** The size of a chunk that is being sent, and its results so far. */
interface UnderWay {
  readonly lines: number;
  readonly results: ReadonlyMap<Line, BatchLine>;
}

const idle: UnderWay = { lines: 0, results: new Map() };

/** Sends lines in requests of the size that the node answers in time. */
export class Sender {
  readonly #cli: Terminal;
  readonly #destination: Destination;
  /** The open lines that an attempt may have stored, and when the first such attempt began. */
  readonly #unsure = new Map<Line, { readonly ms: number; readonly wallClockMs: number }>();
  #linesMax = firstLines;
  #underWay = idle;

  constructor(cli: Terminal, destination: Destination) {
    this.#cli = cli;
    this.#destination = destination;
  }

  /** The number of lines that may be stored although they have no result. */
  get unconfirmed(): number {
    return this.#unsure.size;
  }

  get underWay(): UnderWay {
    return this.#underWay;
  }

  /** Runs what sends a chunk. The parts of a chunk do not count by themselves. */
  async track(chunk: UnderWay, send: () => Promise<void>): Promise<void> {
    if (this.#underWay !== idle) return send();
    this.#underWay = chunk;
    await send().finally(() => (this.#underWay = idle));
  }

  /**
   * Puts the final result of each line into `results`. Lines that are refused with a retryable error are sent again. Rejects if the node is
   * full, because it would refuse the following chunks too.
   */
  async send(
    lines: readonly Line[],
    results: Map<Line, BatchLine>,
    jsonOf = ({ json }: Line): string => json,
  ): Promise<void> {
    const next = (): Line[] => lines.filter((line) => !results.has(line)).slice(0, this.#linesMax);
    await this.track({ lines: lines.length, results }, async () => {
      while (next().length > 0) await withRetries(this.#cli, () => this.#attempt(next(), results, jsonOf));
    });
  }

  async #attempt(lines: readonly Line[], results: Map<Line, BatchLine>, jsonOf: (line: Line) => string): Promise<void> {
    const began = { ms: this.#cli.now(), wallClockMs: Date.now() };
    const doubt = (line: Line): void => void this.#unsure.set(line, this.#unsure.get(line) ?? began);
    const ages = lines.flatMap((line) => this.#unsure.get(line) ?? []).map(({ ms }) => began.ms - ms);
    const texts = lines.map(jsonOf);
    const answers = await this.#destination
      .storeLines(texts, ages.length === 0 ? undefined : Math.max(...ages))
      .catch((error: unknown) => {
        if (mayHaveStored(error) || this.#cli.interrupted.aborted) lines.forEach(doubt);
        // A quick failure says nothing about the speed of the node.
        this.#linesMax = Math.min(this.#linesMax, this.#linesAfter(lines.length, began.ms));
        throw error;
      });
    this.#linesMax = this.#linesAfter(lines.length, began.ms);
    for (const answer of answers) {
      const [line, { error }] = [lines[answer.line - 1]!, answer];
      if (error?.indeterminate === true) doubt(line);
      if (error?.code === 'capacity_exhausted' || error?.retryable === true) continue;
      const isOwn = Date.parse(answer.stored_at ?? '') >= (this.#unsure.get(line)?.wallClockMs ?? Infinity);
      results.set(line, isOwn ? { ...answer, outcome: 'stored' } : answer);
      this.#unsure.delete(line);
    }
    const errors = answers.flatMap(({ error }) => error ?? []);
    const full = errors.find(({ code }) => code === 'capacity_exhausted');
    if (full !== undefined)
      throw new EngramError('capacity_exhausted', full.message, { ...(full.hint && { hint: full.hint }) });
    const refusal = errors.findLast(({ retryable }) => retryable);
    if (refusal !== undefined) throw retryableError(refusal);
  }

  /** A slow request shrinks the next one, and a fast one lets it grow. */
  #linesAfter(lines: number, beganMs: number): number {
    const tookMs = this.#cli.now() - beganMs;
    const { timeoutMs = Infinity } = this.#destination;
    const fitting = Math.ceil((lines * timeoutShare * timeoutMs) / Math.max(1, tookMs));
    // Below half of the timeout, the time may be that of a slow link, which smaller requests would only multiply.
    return tookMs > timeoutMs / 2 ? fitting : Math.max(fitting, lines);
  }
}
