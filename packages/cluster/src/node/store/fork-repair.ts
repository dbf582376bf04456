import { after, EngramError, type NodeId } from '@engram/kernel';
import { replicasOf } from '@engram/placement/core';
import { isAfter } from '../../core/store/store-replica.js';
import { join32 } from '../storage/snapshot-parts.js';
import { answerPeers, callPeer } from './peer-calls.js';
import { encodeImage } from './store-codec.js';
import type { StorePorts } from './store-ports.js';

const callMs = 3_000;
const keptMs = 30_000;

/** Replaces a replica that has run batches which the cluster has lost since, as after a recovery, with the state of another. */
export class ForkRepair {
  readonly #ports: StorePorts;
  /** The image that each other node is fetching. */
  readonly #offered = new Map<NodeId, { readonly parts: readonly Buffer[]; readonly cancel: () => void }>();
  readonly #running = new Map<number, Promise<void>>();
  #last: Promise<unknown> = Promise.resolve();

  constructor(ports: StorePorts) {
    this.#ports = ports;
    answerPeers(ports, 'StoreImage', (request) => this.#partFor(request));
  }

  /** Resolves when the replica is mended, or no other one has a newer state. Rejects if one that may have does not respond. */
  repair(partition: number): Promise<void> {
    let running = this.#running.get(partition);
    if (running) return running;
    running = this.#last.then(() => this.#repair(partition)).finally(() => this.#running.delete(partition));
    this.#last = running.catch(() => undefined);
    this.#running.set(partition, running);
    return running;
  }

  async close(): Promise<void> {
    for (const peer of this.#offered.keys()) this.#withdraw(peer);
    await this.#last;
  }

  async #repair(partition: number): Promise<void> {
    const { id, node, state } = this.#ports;
    const peers = replicasOf(node.driver.map()!.table[partition]!).filter((peer) => peer !== id);
    const isForked = (): boolean => state.replicas.get(partition)?.isForked === true;
    let cause: unknown;
    for (const peer of peers)
      if (isForked()) await this.#fetch(partition, peer).catch((error: unknown) => (cause = error));
    if (isForked() && cause !== undefined)
      throw new EngramError(
        'unavailable',
        `Partition ${partition} of the store waits for the state of ${peers.join(' or ')}.`,
        { cause },
      );
  }

  async #fetch(partition: number, peer: NodeId): Promise<void> {
    const { streams, state, checkpoints, node, log } = this.#ports;
    const replica = state.replicaOf(partition);
    const { epoch, number } = replica.image.head;
    const parts: Uint8Array[] = [];
    for (;;) {
      if (node.isClosing) throw new EngramError('shutting_down', 'This node is closed.');
      const request = Buffer.from(JSON.stringify([node.id, partition, epoch, number, parts.length]));
      const part = await callPeer(streams, peer, 'StoreImage', request, callMs);
      if (part.length === 0) break;
      parts.push(part);
    }
    if (parts.length === 0 || state.replicas.get(partition) !== replica) return;
    checkpoints.merge(partition, join32(parts));
    log.warn(
      { partition, peer },
      'the cluster has lost writes to the store that this node had, so it takes the state of another',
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
