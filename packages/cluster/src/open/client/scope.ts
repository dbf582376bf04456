import type { Settings } from '../options.js';

/** Has the ticks of all services, under their prefixed names, because a full store still takes its writes. */
export const schedulesStore = 'engram:schedules';

/** What the names of one handle mean. */
export class Scope {
  /** Handles with the same place share their names. Undefined for a client of a discovery source, which cannot be compared. */
  readonly place: string | undefined;
  readonly #prefix: string;

  constructor({ prefix, directory, peers }: Settings) {
    this.#prefix = prefix === undefined ? '' : `${prefix}/`;
    this.place = directory || peers?.length ? JSON.stringify([prefix, directory, peers]) : undefined;
  }

  /** The name of a lock, a schedule or a topic in the cluster. An invalid one stays as it is, for the check that follows. */
  nameOf(name: string): string {
    return typeof name === 'string' && name !== '' ? this.#prefix + name : name;
  }

  storeNameOf(name: string): string {
    return typeof name === 'string' && name !== schedulesStore ? this.#prefix + name : name;
  }
}
