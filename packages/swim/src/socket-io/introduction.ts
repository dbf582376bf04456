import { queueBytesMax } from './batch.js';
import { encodeNotice } from './notices.js';

/**
 * What a process owes a member that it meets, for all that it has emitted until then.
 *
 * Invariant: each emitted line is kept, or is no later than the time that the notice names. No line after a kept one is skipped,
 * so the member gets the sender's lines without a gap from that time on.
 */
export class Introduction {
  #skippedAtMs: number | undefined;
  #kept: { readonly lines: Buffer[]; bytes: number; atMs: number } | undefined;

  /** Skips the line if there is no room for it. */
  keep(line: Buffer, nowMs: number): void {
    const kept = (this.#kept ??= { lines: [], bytes: 0, atMs: nowMs });
    if (kept.bytes + line.length > queueBytesMax) return this.skip(nowMs);
    kept.lines.push(line);
    kept.bytes += line.length;
    kept.atMs = nowMs;
  }

  /** A line was emitted that strangers will never get. */
  skip(atMs: number): void {
    this.#skippedAtMs = atMs;
    this.#kept = undefined;
  }

  skipKept(): void {
    if (this.#kept) this.skip(this.#kept.atMs);
  }

  lines(nowMs: number): readonly Buffer[] {
    const kept = this.#kept?.lines ?? [];
    if (this.#skippedAtMs === undefined) return kept;
    return [encodeNotice({ kind: 'met', emittedMsAgo: nowMs - this.#skippedAtMs }), ...kept];
  }
}
