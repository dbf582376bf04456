import type { Entry, KeyRange, StateMachine } from '../src/index.js';

export const encodeBalance = (token: number, balance: number): Uint8Array =>
  Buffer.from(JSON.stringify([token, balance]));
export const decodeBalance = (bytes: Uint8Array): [token: number, balance: number] =>
  JSON.parse(Buffer.from(bytes).toString());

/** An account of 30 under the key `account`. The write with the highest fencing token counts. */
export class Account implements StateMachine {
  #latest = encodeBalance(0, 30);

  apply(entries: readonly Entry[]): void {
    for (const { payload } of entries) this.merge(payload);
  }

  snapshot({ holds }: KeyRange): Iterable<Uint8Array> {
    return holds('account') ? [this.#latest] : [];
  }

  merge(part: Uint8Array): void {
    if (decodeBalance(part)[0] > decodeBalance(this.#latest)[0]) this.#latest = Uint8Array.from(part);
  }

  readKey(): Uint8Array {
    return this.#latest;
  }
}
