import { packNumber, sameExpiry, type Request, type Result } from '../../core/store/commands.js';
import type { Binary } from '../../core/store/rows.js';
import { Tallies, type Tally, type Unsaved } from '../../core/store/tallies.js';
import type { BatchWriter } from './batch-writer.js';
import { requestOf } from './store-caller.js';

/** Counts the hits of rate limits in one epoch of a primary, and saves them in the background. */
export class HitCounter {
  readonly epoch: number;
  readonly #writer: BatchWriter;
  readonly #caller: number;
  readonly #tallies = new Tallies();
  #writes = 0;
  #saving: Promise<unknown> | undefined;

  /** @param caller A random id for its writes. */
  constructor(writer: BatchWriter, epoch: number, caller: number) {
    this.#writer = writer;
    this.epoch = epoch;
    this.#caller = caller;
  }

  count(request: Request, now: number): Result {
    return this.#tallies.count(request, this.#writer.replica.image.rows.get(request.key, now), now);
  }

  /** Must precede another write of the key, which then finds the count in the row. */
  end(key: Binary): void {
    const tally = this.#tallies.end(key);
    const isDue =
      tally && tally.count !== tally.saved && tally.saved < tally.limit && tally.expiresAt > this.#writer.now;
    if (isDue && this.#writer.settledIn === this.epoch) this.#write(tally, tally.count).catch(() => undefined);
  }

  /** Writes the hits so far. What fails stays due. */
  async save(which: Unsaved): Promise<void> {
    while (this.#saving) await this.#saving;
    if (this.#writer.settledIn !== this.epoch) return;
    await (this.#saving = Promise.allSettled(
      this.#tallies.unsaved(this.#writer.now, which).map(([tally, count]) => this.#write(tally, count)),
    ).finally(() => (this.#saving = undefined)));
  }

  /** The requests that add the unsaved hits at the next primary. */
  async handOver(): Promise<Request[]> {
    await this.#saving;
    const { now } = this.#writer;
    return this.#tallies
      .unsaved(now)
      .map(([{ key, limit, expiresAt }, count]) =>
        requestOf('tally-moved', key, packNumber(count), limit, expiresAt - now),
      );
  }

  async #write(tally: Tally, count: number): Promise<void> {
    const { now, replica } = this.#writer;
    const [row, number] = [replica.image.rows.get(tally.key, now), this.#writes++];
    const request = requestOf(
      'set',
      tally.key,
      packNumber(count),
      row?.version ?? 0,
      row ? sameExpiry : tally.expiresAt - now,
    );
    const { outcome } = await this.#writer.write({
      ...request,
      caller: this.#caller,
      number,
      lowestOpen: number,
      beganAt: now,
    });
    if (outcome === 'done') tally.saved = count;
  }
}
