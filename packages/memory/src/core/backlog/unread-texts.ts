import type { MemoryTable } from '../table/memory-table.js';

/** Something with texts that it has not indexed yet. */
export interface TextReader {
  /** Indexes these texts. */
  readTexts(): void;
}

/** An index whose texts can be read in steps. @internal */
export interface SteppedReader {
  readonly texts: { readonly weight: number; readonly isNextShort: boolean; step(): void };
  /** Hears that a step has failed, such as for lack of RAM. */
  readonly owner: { dropIndex(): void } | undefined;
}

/** Spreads the reading of texts over turns of the event loop, or leaves it to the index thread. @internal */
export interface ReadingPace {
  /** Reads the texts that this turn has time for, and the others in the next turns. */
  read(reader: SteppedReader): void;
  isBehind(reader: SteppedReader): boolean;
  /** Its texts need no reading any more. */
  done(reader: SteppedReader): void;
  /** Returns whether the index thread reads the texts that wait. */
  lend(table: MemoryTable): boolean;
  isLent(table: MemoryTable): boolean;
  /** These four are as in `IndexThread`. */
  gathers(table: MemoryTable): boolean;
  pause(table: MemoryTable): void;
  takeBack(table: MemoryTable): void;
  released(table: MemoryTable): void;
  /** Runs a step after the requests that have arrived. */
  nextTurn(step: () => void): void;
  /** Runs a step later, unless the store is closed by then. One waits at a time, so it does nothing while another does. */
  later(ms: number, step: () => void): void;
  /** A backlog has become shorter. */
  progressed(): void;
}

/** The most spaces that may have such texts. Together with the limits of a space, this bounds what they keep in RAM. */
const readersMax = 1_024;
/** Sizes are in characters, and a short text counts as this many. */
const textMin = 256;
/** A longer text gains little from waiting for others. */
const shortTextMax = 2_048;
/** What one space reads at once. A recall reads it first, which takes about a millisecond for each 32 768. */
const [stepMin, stepWanted, stepMax] = [16_384, 76_800, 131_072];
/** A heavier backlog is read in one turn only for a caller that cannot wait. */
export const weightAtOnce = 2 * stepMax;
/** Many spaces take smaller steps, which add up to this. */
const stepsTogether = 4 * 2 ** 20;
/** Between two turns in the background. Once the writes have stopped, waiting would only leave the work to the next recalls. */
const pausesMs = { underLoad: 50, atRest: 1 } as const;
/** All spaces have had their turn after about so many. */
const pausesPerRound = 40;

/**
 * The spaces with texts that are not indexed yet. Spaces that share this object take turns: the one that has waited longest reads
 * its texts if there are too many, and in a store also between requests. Otherwise all replicas would index during the same write.
 *
 * Texts of one space are indexed together, because their words and postings are then still in the caches of the
 * processor. That takes a third of the time of texts that arrive for many spaces in turn. So spaces that are written at
 * the same time take larger steps than one alone.
 */
export class UnreadTexts {
  /** Without one, texts that are due are read at once. @internal */
  pace: ReadingPace | undefined;
  /** In the order in which they began to wait, with the size of their texts. */
  readonly #readers = new Map<TextReader, number>();
  #addedSinceStep = 0;
  #hasNewText = false;

  /** A space has got a text, and joins those that wait. */
  begun(reader: TextReader): void {
    if (!this.#readers.has(reader)) this.#readers.set(reader, 0);
    this.#hasNewText = true;
    this.pace?.later(pausesMs.underLoad, this.#readInBackground);
    if (this.#readers.size > readersMax) this.#readLongestWaiting(1);
  }

  /** As `begun`. Returns whether the space is to read its texts now. @internal */
  added(reader: TextReader, characters: number): boolean {
    this.begun(reader);
    const size = Math.max(characters, textMin);
    const own = (this.#readers.get(reader) ?? 0) + size;
    this.#readers.set(reader, own);
    this.#addedSinceStep += size;
    const isDue = own >= stepMax || (own >= stepMin && (size > shortTextMax || this.#hasTurn(own)));
    if (isDue) this.#addedSinceStep = 0;
    return isDue;
  }

  /** Spaces that grow at the same rate would otherwise all read in one turn of the event loop. */
  #hasTurn(own: number): boolean {
    const readers = this.#readers.size;
    return readers === 1 || (own >= Math.min(stepWanted, stepsTogether / readers) && 2 * this.#addedSinceStep >= own);
  }

  /** A space has read all of its texts. */
  done(reader: TextReader): void {
    this.#readers.delete(reader);
  }

  readonly #readInBackground = (): void => {
    const pauseMs = this.#hasNewText ? pausesMs.underLoad : pausesMs.atRest;
    this.#hasNewText = false;
    this.#readLongestWaiting(Math.max(1, Math.round(this.#readers.size / pausesPerRound)));
    if (this.#readers.size > 0) this.pace?.later(pauseMs, this.#readInBackground);
  };

  #readLongestWaiting(count: number): void {
    for (const reader of this.#readers.keys().take(count)) {
      this.#readers.delete(reader);
      reader.readTexts();
    }
  }
}
