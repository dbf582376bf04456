import type { Devices } from '../devices.js';

/** Counts calls, and keeps the process alive while one is open. */
export class CallCount {
  open = 0;
  #release: (() => void) | undefined;

  begin(devices: Pick<Devices, 'keepAlive'>): void {
    if (this.open++ === 0) this.#release = devices.keepAlive();
  }

  readonly end = (): void => {
    if (--this.open === 0) this.#release!();
  };
}
