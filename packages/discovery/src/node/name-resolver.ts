import { lookup } from 'node:dns/promises';
import { partsOf } from '@engram/kernel/internal/node';
import { isError } from '@engram/kernel/internal/realms';
import pRetry from 'p-retry';

/** Returns all addresses of a name. Rejects if there is none. */
export type NameLookup = (name: string) => Promise<readonly string[]>;

/** Resolves names like other programs on the machine, which may be simulated: with the hosts file, then with DNS. */
export const machineNameLookup: NameLookup = async (name) => {
  const simulated = partsOf<{ lookup: NameLookup }>(undefined).lookup;
  if (simulated) return simulated(name);
  return (await lookup(name, { all: true, verbatim: true })).map(({ address }) => address);
};

/**
 * Maximum number of concurrent look-ups. They run on the few threads that the whole process shares, also for file
 * access, so they must not occupy all of them.
 */
const lookUpsMax = 2;

/**
 * Number and delay of retries within one look-up. A resolver may not be ready yet, for example in a container that
 * has just started.
 */
const retriesMax = 2;
const retryMs = 50;

export interface NameAnswer {
  /** The known addresses. If the last look-up failed, they come from an earlier one. */
  readonly literals: readonly string[];
  /** Why there are no addresses, or why they are outdated. */
  readonly problem?: string;
}

/**
 * Resolves names and remembers the results. A name that no longer resolves keeps its last addresses. System look-ups
 * cannot be cancelled. After a timeout, the look-up continues in the background, the name is not looked up again
 * until it ends, and its result is stored.
 */
export class NameResolver {
  readonly #lookup: NameLookup;
  readonly #known = new Map<string, readonly string[]>();
  readonly #asking = new Map<string, Promise<string | undefined>>();
  readonly #queue: (() => void)[] = [];
  #running = 0;

  constructor(lookup: NameLookup) {
    this.#lookup = lookup;
  }

  /** Returns the addresses of a name, at the latest when `signal` resolves. Never rejects. */
  async find(name: string, signal: Promise<void>): Promise<NameAnswer> {
    const late = signal.then(() => 'no answer in time');
    const problem = await Promise.race([this.#ask(name), late]);
    const literals = this.#known.get(name) ?? [];
    return problem === undefined ? { literals } : { literals, problem };
  }

  /** Resolves to the reason if the look-up fails. */
  #ask(name: string): Promise<string | undefined> {
    const running = this.#asking.get(name);
    if (running) return running;
    const asking = this.#turn()
      .then(() =>
        pRetry(() => Promise.resolve(this.#lookup(name)).catch(rethrowInThisRealm), {
          retries: retriesMax,
          minTimeout: retryMs,
          randomize: true,
          unref: true,
          shouldRetry: ({ error }) => isPassing(error),
        }),
      )
      .then(
        (literals) => void this.#known.set(name, literals),
        (error: unknown) => (error as NodeJS.ErrnoException | undefined)?.code ?? String(error),
      )
      .finally(() => this.#done(name));
    this.#asking.set(name, asking);
    return asking;
  }

  #turn(): Promise<void> {
    if (this.#running < lookUpsMax) {
      this.#running += 1;
      return Promise.resolve();
    }
    return new Promise((resolve) => this.#queue.push(resolve));
  }

  #done(name: string): void {
    this.#asking.delete(name);
    const next = this.#queue.shift();
    if (next) next();
    else this.#running -= 1;
  }
}

function isPassing(error: Error): boolean {
  return (error as NodeJS.ErrnoException).code === 'EAI_AGAIN';
}

/** p-retry takes an error of another realm for no error at all. Under Jest, those of Node.js are. */
function rethrowInThisRealm(error: unknown): never {
  const isOfThisRealm: boolean = error instanceof Error;
  throw !isOfThisRealm && isError(error) ? Object.assign(new Error(error.message), error) : error;
}
