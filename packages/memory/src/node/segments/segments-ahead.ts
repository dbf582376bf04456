import { join } from 'node:path';
import type { ResolvedStoreOptions } from '../store-options.js';
import { UnmappedTable } from '../database/unmapped-table.js';
import { beginDecoding, type Segment } from './segment-codec.js';
import { segmentEdition } from './segment-edition.js';
import { readInBackground, type Decoding, type ReadInto, type SegmentFiles } from './segment-files.js';
import { decodeSegmentRecord, headKeyPrefix, type SegmentHead } from './segment-records.js';

/** Each file is open until it is read. */
const filesMax = 64;

/** Reads the segments of a start. The thread pool reads them ahead, while the main thread checks the pages of the database. */
export class SegmentsAhead {
  /** Files beyond this size in all are not read. Their spaces are indexed piece by piece, which a RAM limit can stop. */
  readonly roomBytes: number;
  readonly #options: ResolvedStoreOptions;
  /** By the checksum that they have matched, and the number of their file. */
  readonly #read = new Map<string, Segment>();

  constructor(options: ResolvedStoreOptions) {
    this.#options = options;
    this.roomBytes = (options.ram?.limitBytes ?? Infinity) / 2;
  }

  /** Settles like `open`, once the reads have ended that it began by calling `begin`. */
  async during<Opened>(open: (begin: () => void) => Promise<Opened>): Promise<Opened> {
    let reading: Promise<unknown> | undefined;
    try {
      return await open(() => void (reading = Promise.allSettled(this.#begin())));
    } finally {
      await reading;
    }
  }

  /** Throws for a file that is damaged. One that could not be read ahead is read now, which tells why. */
  take(head: SegmentHead, files: SegmentFiles): Segment {
    const segment = this.#read.get(nameOf(head));
    if (this.#read.delete(nameOf(head))) return segment!;
    return files.read(head.file, (readInto) => {
      const { targets, filled, finish } = this.#decoding(head, readInto);
      for (const target of targets) {
        readInto(target);
        filled(target);
      }
      return finish();
    });
  }

  /** Frees those that were not taken. */
  clear(): void {
    this.#read.clear();
  }

  #begin(): Promise<unknown>[] {
    const { directory } = this.#options;
    let room = this.roomBytes;
    const fitting = headsIn(directory).filter(({ edition, fileBytes }) => {
      const fits = edition === segmentEdition && fileBytes <= room;
      if (fits) room -= fileBytes;
      return fits;
    });
    const largest = fitting.sort((a, b) => b.fileBytes - a.fileBytes).slice(0, filesMax);
    return largest.map(async (head) => {
      const decode = (readInto: ReadInto) => this.#decoding(head, readInto);
      this.#read.set(nameOf(head), await readInBackground(join(directory, 'segments'), head.file, decode));
    });
  }

  /** A table that threads will read is in shared memory. */
  #decoding({ checksum, memories }: SegmentHead, readInto: ReadInto): Decoding<Segment> {
    const { recallThreads: threads } = this.#options;
    return beginDecoding(
      readInto,
      checksum,
      threads !== undefined && threads.count > 0 && memories >= threads.memoriesMin,
    );
  }
}

const nameOf = ({ checksum, file }: SegmentHead): string => `${checksum} ${file}`;

/** The file is not checked yet, so lmdb must not read it. */
function headsIn(directory: string): SegmentHead[] {
  const state = new UnmappedTable(join(directory, 'data.mdb'), 'state');
  try {
    const records = [...state.range(headKeyPrefix, `${headKeyPrefix}\x7f`)];
    return records.map(({ value }) => decodeSegmentRecord(value)).filter((record) => record.kind === 'head');
  } catch {
    return [];
  } finally {
    state.close();
  }
}
