import type { LastHeard } from './notices.js';

/** The first lines of a restarted member may come before the news of its restart. */
const sendersMax = 2;

/** How far this process has got in the messages of one member. Each process of the member numbers its own from 1. */
export class Positions {
  /** False while the member runs release 0.9.0, which numbers nothing. */
  areKnown = true;
  readonly #bySender = new Map<number, { readonly seq: number; readonly atMs: number }>();

  has(sender: number, seq: number): boolean {
    return (this.#bySender.get(sender)?.seq ?? 0) >= seq;
  }

  advance(sender: number, seq: number, atMs: number): void {
    if (this.has(sender, seq)) return;
    this.#bySender.set(sender, { seq, atMs });
    if (this.#bySender.size > sendersMax) this.#bySender.delete(this.#bySender.keys().next().value!);
  }

  lastHeard(nowMs: number): LastHeard[] {
    return [...this.#bySender].map(([sender, { seq, atMs }]) => ({ sender, seq, msAgo: nowMs - atMs }));
  }
}
