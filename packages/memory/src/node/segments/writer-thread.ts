/** Has a thread of its own write one segment. It ends with the file, which also frees its copy of the table. */
import { MessageChannel, type MessagePort, type Worker } from 'node:worker_threads';
import { isShared } from '../../core/growable.js';
import { updateFor } from '../../core/table/image-updates.js';
import type { TableImage } from '../../core/table/table-image.js';
import { noRoomForCopy, type FileJob, type FileWrite, type FileWriteHost, type WrittenFile } from './file-write.js';
import { timesPerPage, type ExpiryTime } from './segment-codec.js';
import type { SegmentPlace } from './segment-files.js';
import { claim, signal, type FromWriter, type ToWriter, type WriterJob, type WriterPort } from './writer-port.js';

/** The start of a thread takes as much CPU time as writing this much. */
const bytesMin = 32 * 2 ** 20;
/** The message to the thread copies them. */
const unsharedBytesMax = 2 ** 20;
/** A message compares each of its shared buffers with all before it. */
const arraysPerMessage = 128;
/** A silence is counted in short waits, so that a pause of the whole process counts as one. */
const waitMs = 100;
/** After so many, a copy is given up. Other nodes take twice as long a silence for a failure. */
const silentWaitsMax = 9;

export function suitsThread({ arrays }: TableImage): boolean {
  let unsharedBytes = 0;
  for (const array of arrays) if (!isShared(array)) unsharedBytes += array.buffer.byteLength;
  return unsharedBytes <= unsharedBytesMax && bytesOf(arrays) >= bytesMin;
}

const bytesOf = (arrays: TableImage['arrays']): number => arrays.reduce((sum, { byteLength }) => sum + byteLength, 0);

function postJob(port: MessagePort, place: SegmentPlace, { segment, ...job }: FileJob): void {
  const { image, unsettled, embedded } = segment;
  const batches = Math.ceil(image.arrays.length / arraysPerMessage);
  port.postMessage({ ...job, place, numbers: image.numbers, batches, unsettled, embedded } satisfies WriterJob);
  for (let batch = 0; batch < batches; batch++) {
    const arrays = image.arrays.slice(batch * arraysPerMessage, (batch + 1) * arraysPerMessage);
    port.postMessage(updateFor([], { numbers: [], arrays }));
  }
}

export interface WriterThreadHost extends FileWriteHost {
  readonly place: SegmentPlace;
  /** Has the main thread write the file. */
  writeHere(): FileWrite;
}

/**
 * The main thread takes over from a thread that has not begun when the table is needed, so nobody waits long for its start.
 * Invariant: one of them writes the file, and it counts only if the table was unchanged for as long as that one has read it.
 */
export class WriterThread implements FileWrite {
  readonly written: Promise<WrittenFile | undefined>;
  readonly #host: WriterThreadHost;
  readonly #channel = new MessageChannel();
  readonly #signals = new Int32Array(new SharedArrayBuffer(12));
  readonly #expiryTimes: Iterator<ExpiryTime>;
  /** The first outcome holds. */
  readonly #outcome = Promise.withResolvers<WrittenFile | undefined>();
  #here: FileWrite | undefined;
  /** Whether nothing that the thread does counts any more. */
  #isOver = false;

  constructor(job: FileJob, host: WriterThreadHost, startWorker: (port: WriterPort) => Worker) {
    const { image, expiryTimes } = job.segment;
    const { port1: port, port2 } = this.#channel;
    this.#host = host;
    this.#expiryTimes = expiryTimes[Symbol.iterator]();
    this.#signals[signal.rest] = Math.ceil(bytesOf(image.arrays) / 1_024);
    postJob(port, host.place, job);
    const worker = startWorker({ port: port2, signals: this.#signals });
    worker.on('error', (error: Error) => this.#lose(error));
    worker.on('exit', (code) => this.#lose(new Error(`its thread exited with ${code}`)));
    port.on('message', (message: FromWriter) => this.#hear(message));
    this.written = this.#outcome.promise.finally(async () => {
      port.close();
      host.onFree();
      await worker.terminate();
    });
  }

  get restBytes(): number {
    return this.#here?.restBytes ?? 1_024 * this.#rest;
  }

  copySoon(): void {
    if (this.#here) return this.#here.copySoon();
    this.#askForCopy();
    void this.#watchCopy();
  }

  copyNow(): void {
    this.#takeOver();
    if (this.#here) return this.#here.copyNow();
    this.#askForCopy();
    for (const rest of this.#untilCopied()) Atomics.wait(this.#signals, signal.rest, rest, waitMs);
  }

  cancel(): void {
    this.#here?.cancel();
    this.#end(undefined);
  }

  /** The KiB of the table that the thread needs. */
  get #rest(): number {
    return this.#isOver ? 0 : Atomics.load(this.#signals, signal.rest);
  }

  #askForCopy(): void {
    if (this.#rest === 0) return;
    if (this.#host.canCopy(this.restBytes)) this.#say('copy');
    else this.#end(Promise.reject(noRoomForCopy()));
  }

  async #watchCopy(): Promise<void> {
    for (const rest of this.#untilCopied()) await Atomics.waitAsync(this.#signals, signal.rest, rest, waitMs).value;
    this.#here?.copySoon();
  }

  /** @yields each `#rest` whose change the caller is to wait for */
  *#untilCopied(): Iterable<number> {
    let silentWaits = 0;
    for (let rest = this.#rest; rest > 0; rest = this.#rest) {
      yield rest;
      silentWaits = this.#rest === rest ? silentWaits + 1 : 0;
      if (silentWaits === silentWaitsMax) this.#lose(new Error('its thread did not answer'));
    }
  }

  #takeOver(): void {
    if (this.#isOver || !claim(this.#signals)) return;
    const written = Promise.try(() => {
      this.#here = this.#host.writeHere();
      return this.#here.written;
    });
    this.#end(written);
  }

  /** The thread has died, or hangs. */
  #lose(error: Error): void {
    this.#takeOver();
    if (!this.#isOver) this.#end(Promise.reject(error));
  }

  #hear(message: FromWriter): void {
    if (this.#isOver) return;
    if (message === 'free') this.#host.onFree();
    else if (message === 'next page') this.#sendPage();
    else this.#end('written' in message ? message.written : Promise.reject(new Error(message.problem)));
  }

  #sendPage(): void {
    const page: ExpiryTime[] = [];
    while (page.length < timesPerPage) {
      const next = this.#expiryTimes.next();
      if (next.done === true) break;
      page.push(next.value);
    }
    this.#say(page);
    Atomics.add(this.#signals, signal.pages, 1);
    Atomics.notify(this.#signals, signal.pages);
  }

  #say(message: ToWriter): void {
    this.#channel.port1.postMessage(message);
  }

  #end(outcome: WrittenFile | undefined | FileWrite['written']): void {
    this.#isOver = true;
    this.#outcome.resolve(outcome);
  }
}
