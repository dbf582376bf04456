import { nowMs, type NodeId } from '@engram/kernel';
import { onAbort } from '@engram/kernel/internal/node';
import type { Claim } from '../../core/log/ledger.js';
import { Consumer, type ConsumerParts } from './consumer.js';
import { commitRecord } from './control-records.js';
import { CursorWatch } from './cursor-watch.js';
import { stallMs } from './disk-pace.js';
import type { EntryHandler } from './durable-log.js';
import { isAttached } from './quorum-contact.js';

const checkMs = 200;
/** A follower counts as present if it is attached, and was heard this recently. */
const silenceMsMax = 500;
/** How long a primary misses a replica before it ends the claims of that replica. */
const absenceMsMax = 2_000;

/**
 * The consumers of this replica, and the end of claims that nobody uses. A replica ends those of its own calls that are gone, and
 * the primary those of replicas that are gone. Only the token fences a consumer, so a wrong suspicion repeats one entry at most.
 */
export class Consumers {
  readonly #parts: ConsumerParts;
  readonly #running = new Map<Consumer, Promise<void>>();
  /** Since when this primary has missed each follower. */
  readonly #absentSinceMs = new Map<NodeId, number>();
  /** What each follower had acknowledged when it was last seen to have everything, or to advance. */
  readonly #progress = new Map<NodeId, { readonly acked: number; readonly atMs: number }>();
  /** The tokens whose release is on its way. */
  readonly #releasing = new Set<number>();
  #isStopping = false;

  constructor(parts: ConsumerParts) {
    this.#parts = parts;
  }

  get isEmpty(): boolean {
    return this.#running.size === 0;
  }

  get problem(): string | undefined {
    return [...this.#running.keys()].find(({ problem }) => problem)?.problem;
  }

  async consume(name: string, handler: EntryHandler, signal: AbortSignal | undefined): Promise<void> {
    if (this.#isStopping) return;
    const consumer = new Consumer(this.#parts, name, handler, (call) => this.#runsHere(call));
    const stopListening = onAbort(signal, () => consumer.stop());
    const running = consumer.run();
    this.#running.set(consumer, running);
    try {
      await running;
    } finally {
      stopListening();
      this.#running.delete(consumer);
    }
    signal?.throwIfAborted();
  }

  /** Lets each consumer finish the entry in hand, and give up its claim. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    for (const consumer of this.#running.keys()) consumer.stop();
    await Promise.allSettled(this.#running.values());
  }

  async run(): Promise<void> {
    const { storage, driver } = this.#parts;
    const { changes } = driver;
    const watch = new CursorWatch(this.#parts);
    while (!changes.ended) {
      if (storage.ledger.cursors.size === 0) this.#absentSinceMs.clear();
      await changes.until(() => storage.ledger.cursors.size > 0);
      await changes.sleep(checkMs);
      if (this.#isStopping || changes.ended) return;
      this.#noteAbsences();
      watch.check();
      for (const [name, { claim }] of storage.ledger.cursors)
        if (claim && this.#isUnused(claim)) void this.#release(name, claim.token);
      // A silence is no event, so a handler would not be told of it otherwise.
      if (!this.isEmpty) changes.notify();
    }
  }

  #noteAbsences(): void {
    const { settings, storage, driver } = this.#parts;
    const { reign } = storage.replica;
    const now = settings.clock.now();
    // Without a majority, a release could not be committed now, and would depose a consumer that has returned.
    if (!reign || !this.#parts.contact.isHeard(silenceMsMax)) {
      this.#absentSinceMs.clear();
      this.#progress.clear();
      return;
    }
    for (const [node, follower] of reign.cursors) {
      const isStalled = this.#isStalled(node, follower.acked);
      const isPresent = isAttached(follower) && !isStalled && !driver.core!.isSilent(node, silenceMsMax, now);
      if (isPresent) this.#absentSinceMs.delete(node);
      else if (!this.#absentSinceMs.has(node)) this.#absentSinceMs.set(node, nowMs(settings.clock));
    }
  }

  /** A follower whose disk hangs still responds, but its consumer gets no entries. */
  #isStalled(node: NodeId, acked: number): boolean {
    const { settings, storage } = this.#parts;
    const atMs = nowMs(settings.clock);
    const last = this.#progress.get(node);
    if (last?.acked === acked && acked < storage.committed) return atMs - last.atMs >= stallMs;
    this.#progress.set(node, { acked, atMs });
    return false;
  }

  #runsHere(call: string): boolean {
    return [...this.#running.keys()].some((consumer) => consumer.call === call);
  }

  #isUnused({ replica, call }: Claim): boolean {
    const { id, replicas, clock } = this.#parts.settings;
    // A claim from before the log had replicas names none of them.
    if (replica === id || !replicas.ids.includes(replica as NodeId)) return !this.#runsHere(call);
    return nowMs(clock) - (this.#absentSinceMs.get(replica as NodeId) ?? Infinity) >= absenceMsMax;
  }

  async #release(name: string, token: number): Promise<void> {
    if (this.#releasing.has(token) || this.#parts.driver.primary === undefined) return;
    this.#releasing.add(token);
    // After a failure, the next check finds the claim again.
    await commitRecord(this.#parts, 'consume', { kind: 'release', name, token }).catch(() => undefined);
    this.#releasing.delete(token);
  }
}
