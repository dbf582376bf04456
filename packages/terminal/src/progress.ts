import cliProgress, { type SingleBar } from 'cli-progress';
import { coloured, print, type Terminal } from './terminal.js';

export interface ProgressOptions {
  /** The first word of the line, such as `importing`. */
  readonly label: string;
  /** The total amount. Undefined when it is unknown. */
  readonly total?: number | undefined;
  /** Formats an amount. */
  readonly format: (amount: number) => string;
}

/** Without a terminal, progress is printed as a line at this interval. */
const lineEveryMs = 5_000;

/**
 * A progress bar on a terminal, otherwise a line every few seconds. Always on standard error, so that standard
 * output contains only the result.
 */
export class Progress {
  readonly #cli: Terminal;
  readonly #options: ProgressOptions;
  readonly #bar: SingleBar | undefined;
  #lastLineMs: number;

  constructor(cli: Terminal, options: ProgressOptions) {
    this.#cli = cli;
    this.#options = options;
    this.#lastLineMs = cli.now();
    this.#bar = cli.stderr.isTTY === true && options.total !== undefined ? this.#startBar(options.total) : undefined;
  }

  /** Reports progress. `note` is printed next to the amount, such as how many lines were stored. */
  update(amount: number, note: string): void {
    if (this.#bar !== undefined) {
      this.#bar.update(amount, { note });
    } else if (this.#cli.now() - this.#lastLineMs >= lineEveryMs) {
      this.#lastLineMs = this.#cli.now();
      print(this.#cli.stderr, `${this.#options.label}: ${this.#amountOf(amount)}, ${note}`);
    }
  }

  /** The next update is printed at once. */
  printNext(): void {
    this.#lastLineMs = -Infinity;
  }

  stop(): void {
    this.#bar?.stop();
  }

  #startBar(total: number): SingleBar {
    const preset = coloured(this.#cli.stderr, this.#cli.env)
      ? cliProgress.Presets.shades_classic
      : cliProgress.Presets.legacy;
    const bar = new cliProgress.SingleBar(
      {
        stream: this.#cli.stderr as unknown as NodeJS.WritableStream,
        format: `${this.#options.label} {bar} {percentage}% | {note} | {eta_formatted}`,
        hideCursor: true,
        clearOnComplete: false,
      },
      preset,
    );
    bar.start(total, 0, { note: '' });
    return bar;
  }

  #amountOf(amount: number): string {
    const { total, format } = this.#options;
    if (total === undefined || total === 0) return format(amount);
    return `${format(amount)} of ${format(total)} (${Math.floor((100 * amount) / total)} %)`;
  }
}
