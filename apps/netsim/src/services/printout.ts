import { seconds } from '../checkers/checker.js';
import type { Stream } from './capture-output.js';

const charactersMax = 2 ** 22;

/** What the processes of one run have written. It is printed afterwards, because real output may not happen inside a run. */
export class Printout {
  readonly #lines: { readonly stream: Stream; readonly text: string }[] = [];
  #characters = 0;
  #omitted = 0;

  add(stream: Stream, atMs: number, writer: string, text: string): void {
    if (this.#characters >= charactersMax) {
      this.#omitted++;
      return;
    }
    const line = `${seconds(atMs)}, ${writer}: ${text}`;
    this.#characters += line.length;
    this.#lines.push({ stream, text: line });
  }

  /** Uses the console, where a test runner collects the output of a test. */
  print(seed: number): void {
    for (const { stream, text } of this.#lines) console[stream === 'stdout' ? 'log' : 'error'](`seed ${seed}, ${text}`);
    if (this.#omitted > 0) console.error(`seed ${seed}: ${this.#omitted} further lines of output are left out.`);
  }
}
