import { EngramError } from '@engram/kernel';
import { isOutOfDescriptors } from '@engram/kernel/internal/node';
import type { Changes } from './changes.js';
import type { LogSettings } from './settings.js';

const probeMs = 250;

export function isDescriptorShortage(error: unknown): error is EngramError {
  return error instanceof EngramError && isOutOfDescriptors(error.cause);
}

/** Remembers that a file could not be opened for lack of descriptors, until a probe shows that one can. */
export class DescriptorShortage {
  problem: string | undefined;
  readonly #settings: LogSettings;
  readonly #changes: Changes;

  constructor(settings: LogSettings, changes: Changes) {
    this.#settings = settings;
    this.#changes = changes;
  }

  note(error: EngramError): void {
    if (this.problem !== undefined) return;
    this.problem = `no file descriptor is left: ${error.message}`;
    void this.#probe();
  }

  async #probe(): Promise<void> {
    const { files, directory } = this.#settings;
    do await this.#changes.sleep(probeMs);
    while (!this.#changes.ended && (await files.list(directory).then(() => false, isOutOfDescriptors)));
    this.problem = undefined;
    this.#changes.notify();
  }
}
