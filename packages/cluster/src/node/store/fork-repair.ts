import { after, EngramError, type NodeId } from '@engram/kernel';
import { replicasOf } from '@engram/placement/core';
import type { LogEntry } from '@engram/replication';
import { readPayload } from '@engram/replication/core';
import { isAfter, type Link } from '../../core/store/store-replica.js';
import { answerPeers, callPeer } from '../calls/peer-calls.js';
import { join32 } from '../storage/snapshot-parts.js';
import { decodeLink, encodeImage, kindOf } from './store-codec.js';
import type { StorePorts } from './store-ports.js';

const callMs = 3_000;
const keptMs = 30_000;

/** Gives a replica the state of another when its own does not lead to the committed batches, as after a recovery. */
export class ForkRepair {
  readonly #ports: StorePorts;
  /** The image that each other node is fetching. */
  readonly #offered = new Map<NodeId, { readonly parts: readonly Buffer[]; readonly cancel: () => void }>();
  readonly #running = new Map<number, Promise<void>>();
  #last: Promise<unknown> = Promise.resolve();

  constructor(ports: StorePorts) {
    this.#ports = ports;
    answerPeers(ports.node, 'StoreImage', (request) => this.#partFor(request));
  }

  /**
   * Holds batches back until their replica can run them, also after a crash. Otherwise it would count toward quorums for writes
   * that it cannot serve.
   */
  prepareFor(entries: readonly LogEntry[]): Promise<void> | undefined {
    const { state, checkpoints } = this.#ports;
    const coming = new Map<number, Link[]>();
    for (const { partition, epoch, seq, payload } of entries) {
      const read = readPayload(payload);
      // The log wraps each batch with its first position. One that has diverged from there is no acknowledged write.
      const isNew = read.kind === 'reappended' && read.original.epoch === epoch && read.original.seq === seq;
      if (!isNew || kindOf(read.operation) !== 'batch') continue;
      if (!coming.has(partition)) coming.set(partition, []);
      coming.get(partition)!.push(decodeLink(read.operation));
    }
    for (const [partition, links] of coming)
      if (checkpoints.hasUnsavedParts(partition) || !state.replicaOf(partition).canRun(links))
        return this.#prepare(coming);
    return undefined;
  }

  /** Resolves when the replica is mended, or no other one has a newer state. Rejects if one that may have does not respond. */
  repair(partition: number): Promise<void> {
    let running = this.#running.get(partition);
    if (running) return running;
    const isForked = (): boolean => this.#ports.state.replicas.get(partition)?.isForked === true;
    running = this.#inTurn(partition, isForked).finally(() => this.#running.delete(partition));
    this.#running.set(partition, running);
    return running;
  }

  async close(): Promise<void> {
    for (const peer of this.#offered.keys()) this.#withdraw(peer);
    await this.#last;
  }

  async #prepare(coming: ReadonlyMap<number, readonly Link[]>): Promise<void> {
    const { state, checkpoints } = this.#ports;
    for (const [partition, links] of coming) {
      const isStuck = (): boolean => !state.replicaOf(partition).canRun(links);
      if (isStuck()) await this.#inTurn(partition, isStuck);
      if (isStuck()) throw unrepaired(partition);
    }
    await checkpoints.storage.flush();
  }

  /** Another node keeps one image for this one, so repairs take turns. */
  #inTurn(partition: number, isNeeded: () => boolean): Promise<void> {
    const done = this.#last.then(() => this.#repair(partition, isNeeded));
    this.#last = done.catch(() => undefined);
    return done;
  }

  async #repair(partition: number, isNeeded: () => boolean): Promise<void> {
    const { id, node } = this.#ports;
    const placement = node.driver.map()?.table[partition];
    let cause: unknown;
    for (const peer of placement ? replicasOf(placement) : [])
      if (peer !== id && isNeeded()) await this.#fetch(partition, peer).catch((error: unknown) => (cause = error));
    if (isNeeded() && cause !== undefined) throw unrepaired(partition, cause);
  }

  async #fetch(partition: number, peer: NodeId): Promise<void> {
    const { streams, state, checkpoints, node, log } = this.#ports;
    const replica = state.replicaOf(partition);
    const { epoch, number } = replica.image.head;
    const parts: Uint8Array[] = [];
    for (;;) {
      if (node.isClosing) throw new EngramError('shutting_down', 'This node is closed.');
      const request = Buffer.from(JSON.stringify([node.id, partition, epoch, number, parts.length]));
      const part = await callPeer(streams, peer, { method: 'StoreImage', request, timeoutMs: callMs });
      if (part.length === 0) break;
      parts.push(part);
    }
    if (parts.length === 0 || state.replicas.get(partition) !== replica) return;
    checkpoints.merge(partition, join32(parts));
    log.warn(
      { partition, peer },
      'after a loss of data, the log does not continue the store of this node, so it takes the state of another',
    );
    await checkpoints.storage.flush();
  }

  /** Empty after the last part, and if this node has nothing newer. */
  #partFor(request: Buffer): Buffer {
    const [peer, partition, epoch, number, index] = JSON.parse(request.toString());
    if (index === 0) {
      const image = this.#ports.state.replicas.get(partition)?.image;
      if (!image || !isAfter(image.head, { epoch, number })) return Buffer.alloc(0);
      this.#withdraw(peer);
      const cancel = after(this.#ports.host.clock, keptMs, () => this.#withdraw(peer));
      this.#offered.set(peer, { parts: encodeImage(image), cancel });
    }
    const parts = this.#offered.get(peer)?.parts;
    if (!parts) throw new EngramError('unavailable', 'That image of the store is no longer kept.');
    if (index >= parts.length) this.#withdraw(peer);
    return parts[index] ?? Buffer.alloc(0);
  }

  #withdraw(peer: NodeId): void {
    this.#offered.get(peer)?.cancel();
    this.#offered.delete(peer);
  }
}

function unrepaired(partition: number, cause?: unknown): EngramError {
  return new EngramError('unavailable', `Partition ${partition} of the store waits for the state of another replica.`, {
    ...(cause !== undefined && { cause }),
  });
}
