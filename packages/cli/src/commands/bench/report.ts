/** What a benchmark counts, and how it is printed. */
import { createHistogram, type RecordableHistogram } from 'node:perf_hooks';
import { EngramError } from '@engram/kernel';
import { renderTable } from '@engram/terminal/tables';

/** The answers to one kind of request. */
export class Answers {
  /** In microseconds. */
  readonly #latency: RecordableHistogram = createHistogram({ figures: 3 });
  readonly #refused: Record<string, number> = {};

  get hasRefused(): boolean {
    return Object.keys(this.#refused).length > 0;
  }

  get count(): number {
    return this.#latency.count;
  }

  /** Times an answer from the moment when its request was due, so that waiting for a slow node counts. */
  async time(due: number, ask: () => Promise<void>): Promise<void> {
    try {
      await ask();
      this.answered(due);
    } catch (error) {
      this.refused(error instanceof EngramError ? error.code : 'interrupted');
    }
  }

  answered(due: number): void {
    this.#latency.record(Math.max(1, Math.round((performance.now() - due) * 1_000)));
  }

  refused(code: string): void {
    this.#refused[code] = (this.#refused[code] ?? 0) + 1;
  }

  summary(seconds: number): AnswerSummary {
    const ms = (percentile: number): number => round(this.#latency.percentile(percentile) / 1_000);
    const { count } = this.#latency;
    return {
      answered: count,
      refused: this.#refused,
      per_second: round(count / seconds),
      ...(count > 0 && { ms: { p50: ms(50), p90: ms(90), p99: ms(99), p999: ms(99.9), max: ms(100) } }),
    };
  }
}

export interface AnswerSummary {
  readonly answered: number;
  /** By error code. */
  readonly refused: Readonly<Record<string, number>>;
  readonly per_second: number;
  readonly ms?: Readonly<Record<'p50' | 'p90' | 'p99' | 'p999' | 'max', number>>;
}

export interface ProcessorCost {
  /** On all nodes together, in milliseconds. */
  readonly ms_per_request: number;
  /** Copies of each memory, on which it depends. */
  readonly copies: number;
}

/** A table with a row for each kind of request. */
export function render(
  kinds: Readonly<Record<string, AnswerSummary>>,
  { late, processor }: { readonly late: number; readonly processor?: ProcessorCost },
): string {
  const row = (name: string, { answered, refused, per_second, ms }: AnswerSummary): readonly string[] => [
    name,
    String(answered),
    Object.entries(refused)
      .map(([code, count]) => `${count} ${code}`)
      .join(', ') || '-',
    String(per_second),
    ...(['p50', 'p90', 'p99', 'p999', 'max'] as const).map((name) => (ms === undefined ? '-' : `${ms[name]} ms`)),
  ];
  return [
    renderTable(
      ['', 'answered', 'refused', 'per second', 'p50', 'p90', 'p99', 'p99.9', 'longest'],
      Object.entries(kinds).map(([name, summary]) => row(name, summary)),
    ),
    'Latency is measured from the scheduled send time.',
    ...(processor ? [`A request took ${processor.ms_per_request} ms of CPU time on all nodes together.`] : []),
    ...(late > 0 ? [`${late} requests were sent late: the client lacked CPU time, so latencies are overstated.`] : []),
  ].join('\n');
}

export function round(value: number): number {
  return Number(value.toPrecision(4));
}
