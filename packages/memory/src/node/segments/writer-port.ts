/** What a thread that writes one segment is told and answers, and its side of the work. */
import { setImmediate } from 'node:timers';
import { receiveMessageOnPort, type MessagePort } from 'node:worker_threads';
import { updated, type ImageUpdate } from '../../core/table/image-updates.js';
import type { TableImage } from '../../core/table/table-image.js';
import { writeFile, type FileJob, type WrittenFile } from './file-write.js';
import type { ExpiryTime, Segment } from './segment-codec.js';
import { segmentFilesIn, type SegmentPlace } from './segment-files.js';

/** What the thread is started with. */
export interface WriterPort {
  readonly port: MessagePort;
  /** In shared memory, at the places of `signal`. */
  readonly signals: Int32Array;
}

export const signal = {
  /** The KiB of the table that the thread may still read. It stores 0 once, and then reads no more. */
  rest: 0,
  /** How many pages of expiry times the main thread has posted. */
  pages: 1,
  /** Becomes 1 when either thread claims the file. */
  claim: 2,
} as const;

/** Returns whether the caller is the first, and is to write the file. */
export const claim = (signals: Int32Array): boolean => Atomics.exchange(signals, signal.claim, 1) === 0;

/** It is posted before the thread starts, and so is an `ImageUpdate` for each batch of arrays. */
export interface WriterJob extends Omit<FileJob, 'segment'>, Pick<Segment, 'unsettled' | 'embedded'> {
  readonly place: SegmentPlace;
  readonly numbers: TableImage['numbers'];
  readonly batches: number;
}

/** After the arrays. An empty page is the last. */
export type ToWriter = 'copy' | readonly ExpiryTime[];
export type FromWriter = 'free' | 'next page' | { readonly written: WrittenFile } | { readonly problem: string };

/** A sync of the log waits for the chunk that the disk is writing: 5 ms for one MiB, and 25 ms for four. */
const piecesMax = 1;

const receive = (port: MessagePort): unknown => receiveMessageOnPort(port)!.message;

/** On the thread. */
export function serveSegmentWrite({ port, signals }: WriterPort): void {
  const { place, numbers, batches, unsettled, embedded, ...job } = receive(port) as WriterJob;
  const arrays = Array.from({ length: batches }, () => updated([], receive(port) as ImageUpdate)).flat();
  if (!claim(signals)) return;
  const say = (message: FromWriter): void => port.postMessage(message);
  const storeRest = (kibibytes: number): void => {
    Atomics.store(signals, signal.rest, kibibytes);
    Atomics.notify(signals, signal.rest);
  };
  let isFree = false;
  const onFree = (): void => {
    if (isFree) return;
    isFree = true;
    storeRest(0);
    say('free');
  };
  const onProgress = (restBytes: number): void => {
    if (!isFree && restBytes > 0) storeRest(Math.ceil(restBytes / 1_024));
  };
  const expiryTimes = expiryTimesFrom({ port, signals });
  const segment = { image: { numbers, arrays }, unsettled, embedded, expiryTimes };
  const host = { clock: { soon: (step: () => void) => void setImmediate(step) }, canCopy: () => true, onFree };
  const files = segmentFilesIn(place.directory, undefined, place.hurry);
  const file = writeFile(files, { ...job, segment }, host, { piecesMax, onProgress });
  port.on('message', () => file.copySoon());
  file.written.finally(onFree).then(
    (written) => say({ written: written! }),
    (error: Error) => say({ problem: error.message }),
  );
}

/** @yields from the main thread, a page in each of its turns. It blocks, because the table is free by then */
function* expiryTimesFrom({ port, signals }: WriterPort): Iterable<ExpiryTime> {
  for (let pages = 0; ; pages++) {
    port.postMessage('next page' satisfies FromWriter);
    // The notification for the last page may come late.
    while (Atomics.load(signals, signal.pages) === pages) Atomics.wait(signals, signal.pages, pages);
    let page: ToWriter = 'copy';
    while (page === 'copy') page = receive(port) as ToWriter;
    if (page.length === 0) return;
    yield* page;
  }
}
