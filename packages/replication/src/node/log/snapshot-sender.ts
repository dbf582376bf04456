import { nowMs } from '@engram/kernel';
import { describeValue, isWellFormed } from '@engram/kernel/internal/core';
import { isBytes } from '@engram/kernel/internal/realms';
import { sleep } from '@engram/kernel/node';
import { positionOf } from '../../core/log/ledger.js';
import { Changes } from './changes.js';
import type { Connection } from './connection.js';
import type { SnapshotSource, SuppliedSnapshot } from './durable-log.js';
import { messageOf } from './errors.js';
import type { ReplicaParts } from './replica-parts.js';
import { chunkBytesMax, frameOf, frames, isUnknownFrame } from './snapshot-frames.js';

const aliveMs = 1_000;
/** How long a receiver may take no bytes. */
const stallMsMax = 60_000;

/** Sends the application's snapshot to one replica. */
export class SnapshotSender {
  readonly #parts: ReplicaParts;
  readonly #connection: Connection;
  readonly #changes: Changes;
  readonly #closed = new AbortController();
  #credits = 0;
  /** Since when the sender has waited for the receiver. */
  #stalledAtMs: number | undefined;

  constructor(parts: ReplicaParts, connection: Connection) {
    this.#parts = parts;
    this.#connection = connection;
    this.#changes = new Changes(parts.settings.clock);
    connection.receiver = {
      message: (bytes) => {
        if (isUnknownFrame(bytes)) return;
        if (bytes[0] !== frames.credit) return connection.close();
        this.#credits++;
        this.#changes.notify();
      },
      closed: (reason) => {
        const error = new Error(`the replica that asked for the snapshot is gone: ${reason}`);
        this.#changes.end(error);
        this.#closed.abort(error);
      },
    };
  }

  /** Resolves when the connection is closed. The receiver does that, because a close here would drop unsent bytes. */
  async send(supply: SnapshotSource): Promise<void> {
    const watching = this.#watch();
    try {
      const snapshot = await supply({ signal: this.#closed.signal });
      await this.#stream(snapshot);
      this.#connection.send(frameOf('end'));
    } catch (error) {
      this.#connection.send(frameOf('failed', messageOf(error).slice(0, 1_000)));
    }
    this.#stalledAtMs = nowMs(this.#parts.settings.clock);
    await watching;
  }

  async #stream(snapshot: SuppliedSnapshot): Promise<void> {
    const { position, bytes } = snapshot ?? {};
    const pieces = typeof bytes === 'string' || isBytes(bytes) ? [bytes] : bytes;
    if (!(Symbol.asyncIterator in Object(pieces) || Symbol.iterator in Object(pieces)))
      throw new Error(`its option snapshot must return bytes, a string or a stream, not ${describeValue(bytes)}`);
    const last = positionOf(this.#parts.storage.replica.durable);
    const isPosition = Number.isSafeInteger(position) && position >= 0 && position <= last;
    const misfit = `its option snapshot must return a position from 0 to ${last}, not ${describeValue(position)}`;
    if (isPosition) this.#connection.send(frameOf('begin', String(position)));
    for await (const piece of pieces) {
      // Leaving the loop closes the application's stream.
      if (!isPosition) break;
      await this.#sendPiece(piece);
    }
    if (!isPosition) throw new Error(misfit);
  }

  async #sendPiece(piece: unknown): Promise<void> {
    if (typeof piece === 'string' && !isWellFormed(piece))
      throw new Error(
        'a string of its snapshot contains half of a surrogate pair, which UTF-8 cannot express; supply bytes',
      );
    const bytes = typeof piece === 'string' ? Buffer.from(piece) : piece;
    if (!isBytes(bytes)) throw new Error(`its snapshot must consist of bytes or strings, not ${describeValue(piece)}`);
    for (let at = 0; at < bytes.length; at += chunkBytesMax) {
      this.#stalledAtMs = nowMs(this.#parts.settings.clock);
      await this.#changes.until(() => this.#credits > 0);
      this.#closed.signal.throwIfAborted();
      this.#stalledAtMs = undefined;
      this.#credits--;
      this.#connection.send(frameOf('chunk', bytes.subarray(at, at + chunkBytesMax)));
    }
  }

  async #watch(): Promise<void> {
    const { clock } = this.#parts.settings;
    const { signal } = this.#closed;
    while (!signal.aborted) {
      await sleep(clock, aliveMs, signal);
      if (nowMs(clock) - (this.#stalledAtMs ?? Infinity) >= stallMsMax) this.#connection.close('it takes no bytes');
      else this.#connection.send(frameOf('alive'));
    }
  }
}
