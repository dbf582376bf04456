import { appendFileSync, existsSync, readFileSync, truncateSync } from 'node:fs';
import { EngramError } from '@engram/kernel';
import { planOf, type Plan, type PlanChoices } from '../plan.js';
import { runPlan } from '../run-plan.js';
import { scenarioNamed } from '../scenarios/index.js';
import type { Outcome } from '../worker-pool.js';
import type { HandlerTimes } from './handler-times.js';

/** One run of an experiment: a line of the measurement file. */
export interface Measurement {
  readonly experiment: string;
  readonly seed: string;
  /** The fingerprint of the measured code, see `codeFingerprint`. */
  readonly code: string;
  readonly nodes: number;
  readonly virtualMs: number;
  readonly wallMs: number;
  readonly samples: Readonly<Record<string, readonly number[]>>;
  /** Number of violations per checker, without checkers that found none. */
  readonly violations: Readonly<Record<string, number>>;
  readonly slices?: HandlerTimes;
}

/** Samples per node that no target uses, and that are too large to keep for large clusters. */
const leftOut: ReadonlySet<string> = new Set(['bytesPerSecond', 'packetsPerSecond']);

export function measurementOf(
  experiment: string,
  code: string,
  { report, wallMs, slices }: Outcome<Plan>,
): Measurement {
  return {
    experiment,
    seed: report.plan.seed,
    code,
    nodes: report.plan.names.length,
    virtualMs: report.counts.virtualMs,
    wallMs: Math.round(wallMs),
    samples: Object.fromEntries(Object.entries(report.samples).filter(([name]) => !leftOut.has(name))),
    violations: Object.fromEntries(
      report.checks
        .filter(({ violations }) => violations.length > 0)
        .map(({ checker, violations }) => [checker, violations.length]),
    ),
    ...(slices && { slices }),
  };
}

/**
 * Small runs with joins, suspicions, deaths, splits and restarts. If two versions of the code give the same trace
 * hashes for them, their measurements are comparable.
 */
const markedBy: readonly (readonly [scenario: string, choices: Omit<PlanChoices, 'seed'>])[] = [
  ['kill-one', { nodes: 6, loss: 0.2 }],
  ['clean-split', { nodes: 3 }],
  ['blackout', { nodes: 4 }],
];

/** Identifies the behaviour of the code. Measurements of code with different behaviour must not be in one table. */
export function codeFingerprint(): string {
  return markedBy
    .map(([scenario, choices]) =>
      runPlan(planOf(scenarioNamed(scenario), { ...choices, seed: '1' })).report.hash.slice(0, 8),
    )
    .join('');
}

/** Measurements in memory and, if a file is given, also on disk as soon as they are made. */
export class MeasurementFile {
  readonly code: string;
  readonly all: Measurement[] = [];
  /** Number of lines in the file that were measured with other code. */
  readonly foreign: number = 0;
  readonly #file: string | undefined;
  readonly #done = new Set<string>();

  constructor(code: string, file: string | undefined) {
    this.code = code;
    this.#file = file;
    for (const measurement of file !== undefined && existsSync(file) ? linesOf(file) : []) {
      if (measurement.code === code) this.#take(measurement);
      else this.foreign++;
    }
  }

  has(experiment: string, seed: string): boolean {
    return this.#done.has(`${experiment} ${seed}`);
  }

  add(measurement: Measurement): void {
    this.#take(measurement);
    if (this.#file !== undefined) appendFileSync(this.#file, `${JSON.stringify(measurement)}\n`);
  }

  #take(measurement: Measurement): void {
    this.#done.add(`${measurement.experiment} ${measurement.seed}`);
    this.all.push(measurement);
  }
}

function linesOf(file: string): readonly Measurement[] {
  const text = readFileSync(file, 'utf8');
  const whole = text.slice(0, text.lastIndexOf('\n') + 1);
  // A killed process can leave an incomplete last line. Remove it, or the next line would be appended to it.
  if (whole.length < text.length) truncateSync(file, Buffer.byteLength(whole));
  return whole
    .split('\n')
    .slice(0, -1)
    .map((line, i) => {
      const measurement = parsed(line);
      if (!measurement)
        throw new EngramError('invalid_argument', `line ${i + 1} of ${file} is not a measurement`, {
          hint: 'Give a file that `netsim figures --out` has written, or a new one.',
        });
      return measurement;
    });
}

function parsed(line: string): Measurement | undefined {
  try {
    const value = JSON.parse(line) as Partial<Measurement> | null;
    return typeof value?.experiment === 'string' &&
      typeof value.seed === 'string' &&
      typeof value.code === 'string' &&
      typeof value.samples === 'object'
      ? (value as Measurement)
      : undefined;
  } catch {
    return undefined;
  }
}
