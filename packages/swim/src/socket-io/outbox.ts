import { EngramError, nowMs } from '@engram/kernel';
import { sleep } from '@engram/kernel/node';
import type { HostParts } from '@engram/kernel/internal/node';
import { holdMs } from './audience.js';
import { headerBytes, queueBytesMax, type SharedBatches } from './batch.js';
import { newline } from './lines.js';
import { encodeNotice } from './notices.js';

export interface OutboxPorts {
  readonly host: HostParts;
  readonly member: string;
  /** @param isOwed False if the loss of the bytes would be no gap. */
  request(bytes: Uint8Array, signal: AbortSignal, isOwed: boolean): Promise<unknown>;
  gather?(): Promise<void> | undefined;
  readonly batches: SharedBatches;
  /** Nothing takes requests at the member's address. */
  onAbsent(): void;
  /** This process's own node has left or is closed. */
  onNodeStopped(error: unknown): void;
  onIdle(): void;
  onError(error: unknown): void;
}

const batchBytesMax = 128 * 1024;
const retryMsMax = 500;
const gap = /* @__PURE__ */ encodeNotice({ kind: 'gap' });

/**
 * The lines that wait for one member. One batch is in flight, and is repeated until it has arrived. That keeps their order.
 *
 * Invariant: a member that has a server gets no line that follows a dropped one without the notice of a gap before it.
 */
export class Outbox {
  readonly #ports: OutboxPorts;
  readonly #closing = new AbortController();
  #lines: Buffer[] = [];
  #bytes = 0;
  #batchBytes = batchBytesMax;
  #continues = false;
  #hasOverflowed = false;
  #isSendingLines = false;
  /** Whether more than hints was added since the outbox was last idle. */
  #isOwed = false;
  /** Whether lines were given up. The next `push` tells the member. */
  hasGap = false;
  /** Undefined while nothing waits. */
  sending: Promise<void> | undefined;

  constructor(ports: OutboxPorts) {
    this.#ports = ports;
  }

  /** An empty line only finds out whether the member is still there. */
  push(line: Buffer): void {
    if (this.hasGap) this.#addGap();
    if (this.#bytes + line.length > queueBytesMax) this.#overflow();
    else this.#add(line);
  }

  /** Sends a line in its turn, whose loss is no gap. */
  hint(line: Buffer): void {
    if (this.hasGap) this.#addGap();
    if (this.#bytes + line.length <= queueBytesMax) this.#queue(line);
  }

  /** Whether more than checks and hints is still on its way. */
  get hasLines(): boolean {
    return this.hasGap || (this.#isOwed && (this.#isSendingLines || this.#bytes > 0));
  }

  close(): void {
    this.#closing.abort();
    this.#discard();
  }

  #add(line: Buffer): void {
    this.#isOwed = true;
    this.#queue(line);
  }

  #queue(line: Buffer): void {
    this.#lines.push(line);
    this.#bytes += line.length;
    this.sending ??= this.#sendAll();
  }

  #addGap(): void {
    this.hasGap = false;
    if (this.#lines.at(-1) !== gap) this.#add(gap);
  }

  async #sendAll(): Promise<void> {
    // What the program emits in one go shares a batch.
    await this.#ports.gather?.();
    while (this.#lines.length > 0) await this.#send(this.#cut());
    this.#hasOverflowed = this.#isSendingLines = this.#isOwed = false;
    this.sending = undefined;
    this.#ports.onIdle();
  }

  #cut(): Buffer {
    let [count, size] = [0, 0];
    while (count < this.#lines.length && size < this.#batchBytes) size += this.#lines[count++]!.length;
    const taken = this.#lines.splice(0, count);
    if (size > this.#batchBytes) {
      const line = taken.pop()!;
      taken.push(line.subarray(0, this.#batchBytes - size));
      this.#lines.unshift(line.subarray(this.#batchBytes - size));
    }
    this.#bytes -= Math.min(size, this.#batchBytes);
    return this.#ports.batches.batchOf(this.#ports.member, taken, this.#continues);
  }

  async #send(batch: Buffer): Promise<void> {
    const { host, member, request, onAbsent, onNodeStopped, onError } = this.#ports;
    const { signal } = this.#closing;
    const size = batch.length - headerBytes;
    const endsAtMs = nowMs(host.clock) + holdMs;
    this.#isSendingLines = size > 0;
    for (let pauseMs = 10; !signal.aborted; pauseMs = Math.min(2 * pauseMs, retryMsMax)) {
      const waiting = this.#lines.length;
      try {
        await request(batch, signal, this.#isOwed);
        if (size > 0) this.#continues = batch.at(-1) !== newline;
        return;
      } catch (error) {
        if (signal.aborted) return;
        const { code, details } = error as EngramError;
        if (code === 'payload_too_large' && size > 1) return this.#putBack(batch.subarray(headerBytes));
        if (code === 'not_ready' || (code === 'shutting_down' && !details['member'])) onNodeStopped(error);
        const hasNoAdapter = code === 'route_not_found' || code === 'precondition_failed' || code === 'shutting_down';
        if (hasNoAdapter || (code === 'unavailable' && details['mayHaveRun'] === false)) onAbsent();
        // A later line may be the reply to a question, for which the member has begun to listen meanwhile.
        if (hasNoAdapter) return this.#discard(waiting);
        if (nowMs(host.clock) >= endsAtMs) {
          const isKnownLoss = batch.subarray(headerBytes).equals(gap) && this.#bytes === 0;
          this.hasGap = this.hasLines;
          this.#discard();
          if (isKnownLoss || !this.hasGap) return;
          return onError(new EngramError(code, `Messages of Socket.IO for ${member} were dropped.`, { cause: error }));
        }
        await sleep(host.backgroundClock, pauseMs, signal);
      }
    }
  }

  /** The node was given a lower `messageBytesMax` than a batch needs. */
  #putBack(bytes: Buffer): void {
    this.#batchBytes = bytes.length >> 1;
    this.#lines.unshift(bytes);
    this.#bytes += bytes.length;
  }

  #discard(count: number = this.#lines.length): void {
    for (const line of this.#lines.splice(0, count)) this.#bytes -= line.length;
    this.#continues = false;
  }

  #overflow(): void {
    const isReported = this.#hasOverflowed;
    this.#hasOverflowed = this.sending !== undefined;
    this.#addGap();
    if (isReported) return;
    const { member, onError } = this.#ports;
    onError(
      new EngramError(
        'overloaded',
        `Messages of Socket.IO for ${member} are dropped: at most 64 MiB can wait for it.`,
        {
          hint: 'Emit less at once.',
        },
      ),
    );
  }
}
