import { EngramError } from '@engram/kernel';
import { inContextOfCaller } from '@engram/kernel/internal/node';
import { sleep } from '@engram/kernel/node';
import { awaitChangeMs, type Request } from '../../core/store/commands.js';
import type { Binary } from '../../core/store/rows.js';
import type { CallerPorts } from './caller-ports.js';
import { requestOf, type StoreCaller } from './store-caller.js';
import type { Response } from './store-codec.js';

/** Each key has a call in flight, and a stream takes 1024. */
const keysMax = 1_000;
const callMs = awaitChangeMs + 5_000;
const retryMs = 200;

interface Watch {
  readonly report: (response: Response) => unknown;
  /** The version that was reported last. */
  version?: number;
}

interface WatchedKey {
  readonly watches: Set<Watch>;
  /** Ends the present wait for a change. */
  wake?: () => void;
}

/** The watches of this process. Those of one key share a long poll at its primary, and a read after each change. */
export class StoreWatches {
  readonly #ports: CallerPorts;
  readonly #caller: StoreCaller;
  readonly #keys = new Map<Binary, WatchedKey>();
  #hasWarned = false;

  constructor(ports: CallerPorts, caller: StoreCaller) {
    this.#ports = ports;
    this.#caller = caller;
  }

  /** Returns a function that ends the watch. @throws EngramError `overloaded` */
  add(partition: number, key: Binary, report: Watch['report']): () => void {
    const known = this.#keys.get(key);
    if (!known && this.#keys.size >= keysMax)
      throw new EngramError('overloaded', `A process can watch at most ${keysMax} keys of the store.`, {
        hint: `End some watches. A key counts for up to ${awaitChangeMs / 1_000} s after its last one.`,
      });
    const watched = known ?? { watches: new Set() };
    const watch: Watch = { report: inContextOfCaller(report) };
    watched.watches.add(watch);
    this.#keys.set(key, watched);
    if (known) known.wake?.();
    else void this.#follow(partition, key, watched);
    return () => void watched.watches.delete(watch);
  }

  async #follow(partition: number, key: Binary, watched: WatchedKey): Promise<void> {
    const { watches } = watched;
    let poll: Promise<void> | undefined;
    while (watches.size > 0 && !this.#ports.primaries.isClosing) {
      const woken = new Promise<void>((resolve) => (watched.wake = resolve));
      // A watch that begins later may know of a newer value than this read returns.
      const earlier = [...watches];
      const response = await this.#call(partition, requestOf('get', key));
      if (!response) continue;
      for (const watch of earlier) if (watches.has(watch)) void this.#report(watch, response);
      if (watches.size === 0 && !poll) break;
      poll ??= this.#awaitChange(partition, key, response.version, watches).then(() => {
        poll = undefined;
        watched.wake?.();
      });
      await woken;
    }
    this.#keys.delete(key);
  }

  async #awaitChange(partition: number, key: Binary, version: number, watches: ReadonlySet<Watch>): Promise<void> {
    const request = requestOf('await-change', key, '', version);
    while (watches.size > 0) if ((await this.#call(partition, request))?.outcome !== 'unmet') return;
  }

  /** After a failure, pauses and returns undefined. */
  async #call(partition: number, request: Request): Promise<Response | undefined> {
    const { log, host } = this.#ports;
    try {
      return await this.#caller.call(partition, request, callMs);
    } catch (error) {
      if (!(error as EngramError).retryable && !this.#hasWarned) {
        this.#hasWarned = true;
        log.warn({ err: error }, 'a watch of the store cannot read its key, and keeps trying');
      }
      return void (await sleep(host.clock, retryMs));
    }
  }

  async #report(watch: Watch, response: Response): Promise<void> {
    if (watch.version === response.version) return;
    watch.version = response.version;
    try {
      await watch.report(response);
    } catch (error) {
      this.#ports.log.error({ err: error }, 'a listener of the store has thrown');
    }
  }
}
