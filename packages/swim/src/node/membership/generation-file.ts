import { join, resolve } from 'node:path';
import { EngramError } from '@engram/kernel';
import {
  descriptorsHint,
  guardOfDirectory,
  isOutOfDescriptors,
  makeDirectoryDurably,
  type DirectoryGuard,
} from '@engram/kernel/internal/node';
import { generationMax, generationStepMax } from '../../core/membership/member.js';
import { machineFiles, writeWhole } from './text-files.js';
import { codeOf } from '../transport/udp-transport.js';

/**
 * Stores the generation of this node's latest start in a text file, so that every start has a higher one, whatever
 * the clock shows. A new value is written to a second file, synced and renamed, so a crash leaves either the old or
 * the new value.
 */
export class GenerationFile {
  readonly #directory: string;
  readonly #path: string;
  readonly #guard: DirectoryGuard | undefined;
  #written = 0;
  #writing: Promise<void> = Promise.resolve();

  constructor(directory: string) {
    this.#directory = directory && resolve(directory);
    this.#path = join(this.#directory, 'swim-epoch');
    this.#guard = guardOfDirectory(this.#directory);
  }

  /**
   * Returns the next generation: one above the last, and at least `floor`. It is on disk when the promise resolves. If others
   * have made the node raise its generation so far that members which start anew would not believe it, it returns to a
   * plausible one. A member that remembers the higher one says so, and the node raises its own again.
   *
   * @throws EngramError `store_damaged` if the file does not contain a generation, `invalid_argument` if the
   * directory is unusable, `overloaded` if no file descriptor is left
   */
  async next(floor: number): Promise<number> {
    try {
      await makeDirectoryDurably(this.#directory, 0o700);
      const next = Math.max(floor, (await this.#read()) + 1);
      const generation = next > floor + generationStepMax ? floor + generationStepMax / 2 : next;
      await this.raise(generation);
      return generation;
    } catch (error) {
      if (error instanceof EngramError) throw error;
      const message = `the generation cannot be kept in ${this.#path}: ${codeOf(error)}`;
      if (isOutOfDescriptors(error))
        throw new EngramError('overloaded', message, { cause: error, hint: descriptorsHint });
      throw new EngramError('invalid_argument', message, {
        cause: error,
        hint: 'Give a directory that this process may write to.',
      });
    }
  }

  /** Stores a higher generation; a lower one changes nothing. Writes run one at a time, in the order of the calls. */
  raise(generation: number): Promise<void> {
    const write = this.#writing.then(() => (generation > this.#written ? this.#write(generation) : undefined));
    this.#writing = write.catch(() => undefined);
    return write;
  }

  async #read(): Promise<number> {
    const text = (await machineFiles.read(this.#path)) ?? '0\n';
    if (/^\d{1,16}\n$/.test(text) && Number(text) <= generationMax) return Number(text);
    throw new EngramError('store_damaged', `${this.#path} does not hold a generation`, {
      hint: 'Delete the file; the clock gives the next generation. Make sure that the clock is right.',
    });
  }

  async #write(generation: number): Promise<void> {
    await writeWhole(this.#path, `${generation}\n`, this.#guard);
    this.#written = generation;
  }
}
