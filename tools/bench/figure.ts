import type { LatencySummary } from './histogram.js';
import type { Aim, Noise } from './ratio.js';

/** One measured subject. */
export interface Bar {
  readonly label: string;
  /** The rate of each round. */
  readonly perSecond?: readonly number[];
  readonly latency?: LatencySummary;
  /** Processor time of the server per operation, user and system. The load of the machine hardly affects it. */
  readonly serverMicros?: number;
}

export type Unit = '×' | '/s' | 'ms' | 'µs' | 's' | 'bytes' | 'MB' | '%' | '';

/** A comparison of measured subjects. */
export interface Finding {
  readonly label: string;
  readonly value: number;
  readonly unit: Unit;
  /** The lowest and highest ratio of the rounds. */
  readonly range?: readonly [number, number];
  /** The medians of what was compared. Their ratio may differ from the median ratio of the rounds. */
  readonly sides?: { readonly ours: number; readonly theirs: number; readonly unit: Unit };
  readonly aim?: Aim;
}

export interface Figure {
  readonly name: string;
  readonly title: string;
  readonly bars: readonly Bar[];
  readonly findings: readonly Finding[];
  /** The baseline, measured before and after all other subjects of the figure. */
  readonly noise?: Noise & { readonly baseline: string; readonly unit: string };
  readonly notes: readonly string[];
}

/** A part of a figure. */
export type Rows = Pick<Figure, 'bars' | 'findings'>;
