/** How the sources tell a server that hangs from a registry in which nothing changes, and get away from that server. */
import dns from 'node:dns';
import type { LookupFunction } from 'node:net';

/** How long a watch waits for news before its server must answer again. With the timeout of that answer, it is under a minute. */
export function quietSecondsMax(refreshMs: number): number {
  return Math.min(30, Math.ceil(refreshMs / 2_000));
}

const addressesMax = 16;

/** A server that hangs still accepts connections, so Node.js would never try the other addresses of its name. */
export class SilentAddresses {
  /** The one that fell silent last is at the end. */
  #addresses: readonly string[] = [];

  add(address: string | undefined): void {
    if (address !== undefined)
      this.#addresses = [...this.#addresses.filter((other) => other !== address), address].slice(-addressesMax);
  }

  /** Resolves a name, and puts the silent addresses last. */
  readonly lookup: LookupFunction = (name, options, done) => {
    dns.lookup(name, { ...options, all: true }, (error, found) => {
      if (error) return done(error, []);
      const sorted = found.toSorted((a, b) => this.#addresses.indexOf(a.address) - this.#addresses.indexOf(b.address));
      if (options.all) done(null, sorted);
      else done(null, sorted[0]!.address, sorted[0]!.family);
    });
  };
}
