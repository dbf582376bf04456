import { once } from 'node:events';
import { fstatSync, writeFileSync } from 'node:fs';
import { isBrokenPipe } from '../system/error-codes.js';

/**
 * Standard output of a command. A write that fails neither throws nor ends the process, so a command that changes something
 * always finishes. A command that only prints may stop at {@link ResultOutput.lost}.
 */
export class ResultOutput {
  readonly #stream: NodeJS.WriteStream & { readonly fd: number };
  readonly #isFile: boolean;
  readonly #loss = new AbortController();

  constructor(stream: NodeJS.WriteStream & { readonly fd: number }) {
    this.#stream = stream;
    this.#isFile = fstatSync(stream.fd).isFile();
    stream.on('error', (error) => this.#loss.abort(error));
  }

  get isTTY(): boolean {
    return this.#stream.isTTY;
  }

  get columns(): number {
    return this.#stream.columns;
  }

  /** Aborts with the error of the first write that fails. Nothing is written afterwards, so the output has no gap. */
  get lost(): AbortSignal {
    return this.#loss.signal;
  }

  /** Why a result is incomplete. A reader such as `head` that has seen enough is no failure. */
  get failure(): Error | undefined {
    return this.lost.aborted && !isBrokenPipe(this.lost.reason) ? this.lost.reason : undefined;
  }

  /** Returns false if the caller should wait for `drain`. */
  write(text: string): boolean {
    if (this.lost.aborted) return true;
    if (!this.#isFile) return this.#stream.write(text);
    try {
      // The stream of Node.js reports nothing if only a part of the text fits on the disk.
      writeFileSync(this.#stream.fd, text);
    } catch (error) {
      this.#loss.abort(error);
    }
    return true;
  }

  /** Calls the listener when the stream takes more, or is lost. */
  once(event: 'drain', listener: () => void): void {
    once(this.#stream, event, { signal: this.lost }).then(listener, listener);
  }

  /** Resolves when all text is written or lost. */
  async flushed(): Promise<void> {
    if (this.#stream.writableLength > 0) await new Promise((done) => this.#stream.write('', done));
    // A stream reports an error after the write has returned.
    await new Promise((done) => setImmediate(done));
  }
}
