import { writeSync } from 'node:fs';

/** Standard error, or another stream of a file, a pipe or a terminal. */
export interface LogStream {
  readonly fd: number;
  /** The handle of libuv, which a pipe, a socket and a terminal have. */
  readonly _handle?: { setBlocking?(isBlocking: boolean): unknown };
}

/** What waits for a slow reader: about 5 000 lines. */
export const waitingBytesMax = 2 ** 20;
const retryMs = 50;
/** How long the exit waits for a slow reader. */
const exitMsMax = 1_000;

/**
 * The destination of a node's log. It never throws, and never waits for a reader before the exit.
 *
 * Writes are synchronous, so a crash loses no line that could be written. A write in the thread pool would stay there
 * with a stalled reader, take a thread from the syncs of the disk, and hold up the exit. Pino's own destination does not
 * serve: it ends for good at a closed pipe, its flush has no deadline, and its full buffer drops the last line of a crash.
 */
export class LogOutput {
  /** Called when lines can be written again, with the number of those that were dropped in between. */
  onResumed: ((dropped: number) => void) | undefined;
  readonly #stream: LogStream;
  /** The rest of a line that was written in part. It is never dropped, or the next line would continue that part. */
  #rest: Buffer | undefined;
  readonly #waiting: string[] = [];
  /** Invariant: at most `waitingBytesMax`, or the size of one line. */
  #waitingBytes = 0;
  #dropped = 0;
  #reported = 0;
  /** Set while lines wait for a reader. */
  #retry: NodeJS.Timeout | undefined;

  constructor(stream: LogStream) {
    this.#stream = stream;
  }

  /** The lines that could not be written, or that made room for newer ones. */
  get dropped(): number {
    return this.#dropped;
  }

  write(line: string): void {
    this.#waiting.push(line);
    this.#waitingBytes += Buffer.byteLength(line);
    this.#flush();
    while (this.#waitingBytes > waitingBytesMax && this.#waiting.length > 1) this.#dropOldest();
  }

  readonly #flush = (): void => {
    const outcome = this.#writeWaiting();
    this.#setRetrying(outcome === 'stalled');
    if (outcome !== 'written' || this.#reported === this.#dropped) return;
    const unreported = this.#dropped - this.#reported;
    this.#reported = this.#dropped;
    this.onResumed?.(unreported);
  };

  readonly #flushAtExit = (): void => {
    const deadlineMs = performance.now() + exitMsMax;
    const sleeper = new Int32Array(new SharedArrayBuffer(4));
    while (this.#retry !== undefined && performance.now() < deadlineMs) {
      Atomics.wait(sleeper, 0, 0, 5);
      this.#flush();
    }
  };

  #writeWaiting(): 'written' | 'stalled' | 'failed' {
    // A pipe blocks again when another Node.js process that shares it exits.
    stopBlocking(this.#stream);
    try {
      while (this.#rest !== undefined || this.#waiting.length > 0) {
        const bytes = this.#rest ?? Buffer.from(this.#waiting[0]!);
        const written = writeSync(this.#stream.fd, bytes);
        if (this.#rest === undefined) this.#takeOldest();
        this.#rest = written < bytes.length ? bytes.subarray(written) : undefined;
      }
      return 'written';
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'EAGAIN') return 'stalled';
      // The disk is full, or the reader has gone. The next line tries again.
      while (this.#waiting.length > 0) this.#dropOldest();
      return 'failed';
    }
  }

  #setRetrying(isRetrying: boolean): void {
    if (isRetrying === (this.#retry !== undefined)) return;
    clearInterval(this.#retry);
    this.#retry = isRetrying ? setInterval(this.#flush, retryMs).unref() : undefined;
    if (isRetrying) process.on('exit', this.#flushAtExit);
    else process.off('exit', this.#flushAtExit);
  }

  #takeOldest(): void {
    this.#waitingBytes -= Buffer.byteLength(this.#waiting.shift()!);
  }

  #dropOldest(): void {
    this.#takeOldest();
    this.#dropped += 1;
  }
}

/** Makes a write to a full pipe or a paused terminal return at once. Node.js has no public call for it. */
export function stopBlocking({ _handle: handle }: LogStream): void {
  handle?.setBlocking?.(false);
}

let ofProcess: LogOutput | undefined;

/** The one output to standard error of a program of ours. A library must not use it, because it changes how the stream blocks. */
export function processLogOutput(): LogOutput {
  ofProcess ??= new LogOutput(process.stderr);
  return ofProcess;
}

/** What a log says when it resumes. */
export const droppedLinesMessage = 'log lines were dropped, because standard error could not be written';
