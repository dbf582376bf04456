import { createInterface, type Interface } from 'node:readline';
import { Readable } from 'node:stream';
import type { Terminal } from '@engram/terminal';

/** Yes-or-no questions on standard error. They share one reader, so that no answer is lost between them. */
export class Questions {
  readonly #cli: Terminal;
  #reader: Interface | undefined;
  #lines: AsyncIterator<string> | undefined;

  constructor(cli: Terminal) {
    this.#cli = cli;
  }

  /** Whether somebody sees a question and types the answer. */
  get areInteractive(): boolean {
    const { stdin, stdout, stderr } = this.#cli;
    return [stdin, stdout, stderr].every((stream) => 'isTTY' in stream && stream.isTTY === true);
  }

  /**
   * Anything but "y" or "yes" is a no, and so is the end of the input.
   *
   * @throws Interrupted on Ctrl-C
   */
  async confirm(question: string): Promise<boolean> {
    const { stdin, stderr, interrupted } = this.#cli;
    interrupted.throwIfAborted();
    // Without an output, the terminal edits the line and turns Ctrl-C into a signal.
    this.#reader ??= createInterface({
      input: stdin instanceof Readable ? stdin : Readable.from(stdin),
      signal: interrupted,
    });
    this.#lines ??= this.#reader[Symbol.asyncIterator]();
    stderr.write(`${question} [y/N] `);
    const line = await this.#lines.next();
    if (line.done) stderr.write('\n');
    interrupted.throwIfAborted();
    return !line.done && /^y(es)?$/i.test(line.value.trim());
  }

  close(): void {
    this.#reader?.close();
  }
}
