import type { Position } from '../shipping/epoch-history.js';
import type { Envelope } from './entry-forms.js';

/** Appends of one writer with consecutive serials, which one epoch has written at consecutive places. */
export interface AppendRun {
  readonly serial: number;
  readonly epoch: number;
  readonly seq: number;
  count: number;
}

/** Every append of one writer that a replica has stored after the entry `after`, up to the entry `to`. Some may have diverged. */
export interface WriterHistory {
  readonly after: number;
  readonly to: number;
  readonly runs: readonly AppendRun[];
}

export const runsMax = 1_024;
const writersMax = 64;

/** Where the latest appends of each writer are. A writer needs this only if a trim has kept it from seeing them in its own log. */
export class RecentAppends {
  /** The writer that was active last comes last. */
  readonly #writers = new Map<number, { after: number; runs: AppendRun[] }>();
  /** Nothing is known of a writer without an item up to this entry. */
  #after: number;

  /** @param after The end of the log at the start. */
  constructor(after: number) {
    this.#after = after;
  }

  add({ writer, serial }: Envelope, { epoch, seq }: Position): void {
    const history = this.#writers.get(writer) ?? { after: this.#after, runs: [] };
    const last = history.runs.at(-1);
    if (last?.epoch === epoch && last.serial + last.count === serial && last.seq + last.count === seq) {
      last.count++;
      return;
    }
    history.runs.push({ serial, epoch, seq, count: 1 });
    if (history.runs.length > runsMax) history.after = endOf(history.runs.splice(0, runsMax / 2), history.after);
    this.#writers.delete(writer);
    this.#writers.set(writer, history);
    if (this.#writers.size <= writersMax) return;
    const [idlest, { runs }] = this.#writers.entries().next().value!;
    this.#writers.delete(idlest);
    this.#after = endOf(runs, this.#after);
  }

  /** The log has skipped the entries up to `seq`. */
  skipped(seq: number): void {
    this.#writers.clear();
    this.#after = Math.max(this.#after, seq);
  }

  /** @param to The end of the log on the disk. */
  of(writer: number, to: number): WriterHistory {
    const { after = this.#after, runs = [] } = this.#writers.get(writer) ?? {};
    return { after, to, runs };
  }
}

/** The places at which an append was stored. */
export function placesOf({ runs }: WriterHistory, serial: number): Position[] {
  return runs
    .filter((run) => run.serial <= serial && serial < run.serial + run.count)
    .map((run) => ({ epoch: run.epoch, seq: run.seq + serial - run.serial }));
}

function endOf(runs: readonly AppendRun[], atLeast: number): number {
  return runs.reduce((end, { seq, count }) => Math.max(end, seq + count - 1), atLeast);
}
