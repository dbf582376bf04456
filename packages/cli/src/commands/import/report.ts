/** Counts what became of each memory, and prints failures, remarks and the summary. */
import { exitCodes, jsonText, print, type Cli } from '../cli.js';
import type { ImportForm } from '../import.js';
import { counted } from '../missing.js';
import { oneLine } from '../tables.js';
import type { Failure, Remark } from './entries.js';

/** Further ones are only counted. */
const failuresShown = 100;
const remarksShown = 30;

export class Report {
  lines = 0;
  stored = 0;
  alreadyStored = 0;
  expired = 0;
  #failed = 0;
  #remarksNotShown = 0;
  readonly #remarks = new Map<string, { readonly place: string | undefined; count: number }>();
  readonly #cli: Cli;
  readonly #form: ImportForm;
  readonly #isDryRun: boolean;

  constructor(cli: Cli, form: ImportForm, isDryRun: boolean) {
    this.#cli = cli;
    this.#form = form;
    this.#isDryRun = isDryRun;
  }

  fail({ place, reason }: Failure): void {
    if (++this.#failed <= failuresShown) print(this.#cli.stderr, `${oneLine(place, 300)}: ${oneLine(reason, 300)}`);
  }

  remark({ text, place }: Remark): void {
    const known = this.#remarks.get(text);
    if (known !== undefined) known.count += 1;
    else if (this.#remarks.size < remarksShown) this.#remarks.set(text, { place, count: 1 });
    else this.#remarksNotShown += 1;
  }

  counts(): string {
    const all = counted(this.lines, this.#form === 'markdown' ? 'note' : this.#form === 'csv' ? 'row' : 'line');
    const before = `${this.alreadyStored} stored before, `;
    const end = `${this.expired > 0 ? `${this.expired} expired, ` : ''}${this.#failed} failed`;
    if (!this.#isDryRun) return `${all}: ${this.stored} stored, ${before}${end}`;
    return `${all} as ${this.#form} has them: ${this.stored} to store, ${this.alreadyStored > 0 ? before : ''}${end}`;
  }

  /** Prints the remarks and the summary, and returns the exit code. */
  finish(asJson: boolean): number {
    const { stdout, stderr } = this.#cli;
    if (this.#failed > failuresShown) print(stderr, `… and ${this.#failed - failuresShown} more lines that failed`);
    const notes = [...this.#remarks].map(([text, { place, count }]) => {
      const where = place === undefined ? '' : ` (${place}${count > 1 ? ` and ${count - 1} more` : ''})`;
      return oneLine(text + where, 600);
    });
    if (this.#remarksNotShown > 0) notes.push(`… and ${counted(this.#remarksNotShown, 'more note')}`);
    if (!asJson) for (const note of notes) print(stderr, `note: ${note}`);
    const summary = {
      ...(this.#isDryRun && { format: this.#form }),
      lines: this.lines,
      [this.#isDryRun ? 'to_store' : 'stored']: this.stored,
      already_stored: this.alreadyStored,
      expired: this.expired,
      failed: this.#failed,
      ...(notes.length > 0 && { notes }),
    };
    print(stdout, asJson ? jsonText(summary) : this.counts());
    return this.#failed === 0 ? exitCodes.ok : exitCodes.failed;
  }
}
