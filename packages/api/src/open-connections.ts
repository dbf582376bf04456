import type { Socket } from 'node:net';

/** Counts the open connections of a server, together and by the address that opened them. */
export class OpenConnections {
  readonly #ofAddress = new Map<string, number>();
  #all = 0;

  /** Counts a connection until it is closed. Returns false, without counting it, if there are as many already. */
  admit(socket: Socket, max: number, ofAddressMax: number): boolean {
    const from = socket.remoteAddress ?? '';
    const ofAddress = this.#ofAddress.get(from) ?? 0;
    if (this.#all >= max || ofAddress >= ofAddressMax) return false;
    this.#all += 1;
    this.#ofAddress.set(from, ofAddress + 1);
    socket.once('close', () => {
      this.#all -= 1;
      const left = this.#ofAddress.get(from)! - 1;
      if (left === 0) this.#ofAddress.delete(from);
      else this.#ofAddress.set(from, left);
    });
    return true;
  }
}
