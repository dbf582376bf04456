/** Has a thread of its own write one segment. It ends with the file, which also frees its copy of the table. */
import { MessageChannel, type MessagePort, type Worker } from 'node:worker_threads';
import { isShared } from '../../core/growable.js';
import { updateFor } from '../../core/table/image-updates.js';
import type { TableImage } from '../../core/table/table-image.js';
import { noRoomForCopy, type FileJob, type FileWrite, type FileWriteHost, type WrittenFile } from './file-write.js';
import { timesPerPage, type ExpiryTime } from './segment-codec.js';
import type { SegmentPlace } from './segment-files.js';
import { signal, type FromWriter, type ToWriter, type WriterJob, type WriterPort } from './writer-port.js';

/** The start of a thread takes as much CPU time as writing this much. */
const bytesMin = 32 * 2 ** 20;
/** The message to the thread copies them. */
const unsharedBytesMax = 2 ** 20;
/** A message compares each of its shared buffers with all before it. */
const arraysPerMessage = 128;
/** A copy that stands still for so long is given up, with its file. That includes the start of the thread. */
const silentMsMax = 2_000;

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

/** Invariant: a file counts only if the table was unchanged until the thread had stopped reading it. */
export class WriterThread implements FileWrite {
  readonly written: Promise<WrittenFile | undefined>;
  readonly #host: FileWriteHost;
  readonly #channel = new MessageChannel();
  readonly #signals = new Int32Array(new SharedArrayBuffer(8));
  readonly #expiryTimes: Iterator<ExpiryTime>;
  /** The first outcome holds. */
  readonly #outcome = Promise.withResolvers<WrittenFile | undefined>();
  #isOver = false;

  constructor(place: SegmentPlace, job: FileJob, host: FileWriteHost, startWorker: (port: WriterPort) => Worker) {
    const { image, expiryTimes } = job.segment;
    const { port1: port, port2 } = this.#channel;
    this.#host = host;
    this.#expiryTimes = expiryTimes[Symbol.iterator]();
    this.#signals[signal.rest] = Math.ceil(bytesOf(image.arrays) / 1_024);
    postJob(port, place, job);
    const worker = startWorker({ port: port2, signals: this.#signals });
    worker.on('error', (error: Error) => this.#fail(error));
    worker.on('exit', (code) => this.#fail(new Error(`its thread exited with ${code}`)));
    port.on('message', (message: FromWriter) => this.#hear(message));
    this.written = this.#outcome.promise.finally(async () => {
      port.close();
      host.onFree();
      await worker.terminate();
    });
  }

  get restBytes(): number {
    return this.#isOver ? 0 : 1_024 * this.#rest;
  }

  copySoon(): void {
    if (this.#askForCopy()) void this.#watchCopy();
  }

  copyNow(): void {
    if (!this.#askForCopy()) return;
    for (let rest = this.#rest; rest > 0; rest = this.#rest)
      if (Atomics.wait(this.#signals, signal.rest, rest, silentMsMax) === 'timed-out') return this.#fail(noAnswer());
  }

  cancel(): void {
    this.#end(undefined);
  }

  get #rest(): number {
    return Atomics.load(this.#signals, signal.rest);
  }

  /** Returns whether the table is still needed. */
  #askForCopy(): boolean {
    const { restBytes } = this;
    if (restBytes === 0) return false;
    if (this.#host.canCopy(restBytes)) this.#say('copy');
    else this.#fail(noRoomForCopy());
    return !this.#isOver;
  }

  async #watchCopy(): Promise<void> {
    for (let rest = this.#rest; rest > 0 && !this.#isOver; rest = this.#rest) {
      await Atomics.waitAsync(this.#signals, signal.rest, rest, silentMsMax).value;
      if (this.#rest === rest) this.#fail(noAnswer());
    }
  }

  #hear(message: FromWriter): void {
    if (message === 'free') this.#host.onFree();
    else if (message === 'next page') this.#sendPage();
    else if ('written' in message) this.#end(message.written);
    else this.#fail(new Error(message.problem));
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

  #end(written: WrittenFile | undefined): void {
    this.#isOver = true;
    this.#outcome.resolve(written);
  }

  #fail(error: Error): void {
    this.#isOver = true;
    this.#outcome.reject(error);
  }
}

const noAnswer = (): Error => new Error('its thread did not answer');
