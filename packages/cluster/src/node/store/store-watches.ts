import { EngramError } from '@engram/kernel';
import { sleep } from '@engram/kernel/node';
import { inContextOfCaller } from '@engram/kernel/internal/node';
import { awaitChangeMs, type Request } from '../../core/store/commands.js';
import type { Binary } from '../../core/store/rows.js';
import type { CallerPorts } from './caller-ports.js';
import { ChangePolls } from './change-polls.js';
import { requestOf, type StoreCaller } from './store-caller.js';
import type { Response } from './store-codec.js';

/** Below what a node takes in polls from one process. */
const [keysMax, keyBytesMax] = [50_000, 6 * 1024 * 1024];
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

/** The watches of this process. Those of one key share a wait for its change, and a read after each one. */
export class StoreWatches {
  readonly #ports: CallerPorts;
  readonly #caller: StoreCaller;
  readonly #keys = new Map<Binary, WatchedKey>();
  readonly #polls: ChangePolls;
  /** Of the keys that have a watch. Others may still wait for their last read. */
  readonly #watched = { keys: 0, bytes: 0 };
  #hasWarned = false;

  constructor(ports: CallerPorts, caller: StoreCaller) {
    this.#ports = ports;
    this.#caller = caller;
    this.#polls = new ChangePolls({
      clock: ports.host.clock,
      isClosing: () => ports.primaries.isClosing,
      call: (partition, request) => this.#call(partition, request),
    });
  }

  /** Returns a function that ends the watch. @throws EngramError `overloaded` */
  add(partition: number, key: Binary, report: Watch['report']): () => void {
    const known = this.#keys.get(key);
    if (!known?.watches.size) this.#count(key);
    const watched = known ?? { watches: new Set() };
    const watch: Watch = { report: inContextOfCaller(report) };
    watched.watches.add(watch);
    this.#keys.set(key, watched);
    if (known) known.wake?.();
    else void this.#follow(partition, key, watched);
    return () => {
      if (!watched.watches.delete(watch) || watched.watches.size > 0) return;
      this.#watched.keys--;
      this.#watched.bytes -= key.length;
      watched.wake?.();
    };
  }

  #count(key: Binary): void {
    if (this.#watched.keys >= keysMax || this.#watched.bytes + key.length > keyBytesMax)
      throw new EngramError(
        'overloaded',
        `A process can watch at most ${keysMax} keys of the store, of ${keyBytesMax} bytes in all.`,
        {
          hint: 'End some watches, with the function that watch returns.',
        },
      );
    this.#watched.keys++;
    this.#watched.bytes += key.length;
  }

  async #follow(partition: number, key: Binary, watched: WatchedKey): Promise<void> {
    const { watches } = watched;
    while (watches.size > 0 && !this.#ports.primaries.isClosing) {
      const woken = new Promise<void>((resolve) => (watched.wake = resolve));
      // A watch that begins later may know of a newer value than this read returns.
      const earlier = [...watches];
      const response = await this.#call(partition, requestOf('get', key));
      if (!response) continue;
      for (const watch of earlier) if (watches.has(watch)) void this.#report(watch, response);
      if (watches.size === 0) break;
      const endWait = this.#polls.wait(partition, key, response.version, watched.wake!);
      await woken;
      endWait();
    }
    this.#keys.delete(key);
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
