import { unreachable, type ClusterId, type Instant } from '@engram/kernel';
import { assert, isClusterId } from '@engram/kernel/internal/core';
import { clusterTag, encodeMessage, packetHeader } from '../transport/codec.js';
import type { Rejection, RequestId } from '../messages.js';
import type { GossipQueue } from './gossip-queue.js';
import type { SwimContext } from '../swim-context.js';
import type { Packet, WireMessage } from '../transport/wire.js';

/**
 * How the header of a packet and its `cluster-id` message, if there is one, relate to this node's cluster.
 *
 * - `ours`: of the same cluster, or from a node that knows no cluster id yet.
 * - `introduced`: this node knew no id, and adopts the one that a peer reported on request.
 * - `unasked`: this node knows no id, and a node that it did not ask belongs to a cluster.
 * - `other`: of another cluster with the same name.
 * - `false`: the id in the message does not match the hash in the header. No correct node sends such a packet.
 */
type ClusterMatch = 'ours' | 'introduced' | 'unasked' | 'other' | 'false';

/** Messages that are handled even if the sender's cluster is not accepted yet: probes and requests. */
const answerable: ReadonlySet<WireMessage['kind']> = new Set([
  'ping',
  'opening',
  'ack',
  'sync-buckets',
  'sync-wants',
  'metadata-pull',
]);

/**
 * The cluster of this node. Its name is known from the start, its id once the cluster is formed. Two clusters that
 * were formed under one name have different ids and refuse each other permanently. An id never changes once it is
 * known.
 */
export class ClusterIdentity {
  readonly #name: ClusterId;
  readonly #context: SwimContext;
  readonly #news: GossipQueue;
  #id: string | undefined;
  #header: Uint8Array;
  #clusterIdMessage: readonly Uint8Array[] = [];

  constructor(name: ClusterId, id: string | undefined, context: SwimContext, news: GossipQueue) {
    this.#name = name;
    this.#context = context;
    this.#news = news;
    this.#header = packetHeader(name);
    if (id !== undefined) this.#set(id);
  }

  /** Undefined until this node learns that the cluster is formed. */
  get id(): string | undefined {
    return this.#id;
  }
  /** The header of every packet that this node sends. Received headers are compared with it. */
  get header(): Uint8Array {
    return this.#header;
  }
  /** The `cluster-id` message for nodes that do not know the id; empty while this node does not know it. */
  get clusterIdMessage(): readonly Uint8Array[] {
    return this.#clusterIdMessage;
  }

  setOnDemand(request: RequestId, id: string, now: Instant): void {
    const context = this.#context;
    if (!isClusterId(id))
      return context.refuse(
        request,
        'invalid_argument',
        'the id of a cluster is 1 to 64 characters of A-Z a-z 0-9 . _ - and does not start with a dot',
      );
    if (this.#id !== undefined && this.#id !== id)
      return context.refuse(
        request,
        'id_conflict',
        `this node belongs to the cluster ${this.#id} already, so it cannot belong to ${id}`,
      );
    if (this.#id === undefined) {
      this.#set(id);
      this.#passOn(now);
    }
    context.complete(request);
  }

  /**
   * Returns the part of a packet that this node may process, or the reason to reject all of it. `tag` is the cluster
   * tag of the header, which was checked already.
   *
   * An id is permanent, so it is accepted only from a peer that this node asked: `isAnswer` is true if the packet
   * arrived on a stream that this node opened. One datagram with a forged source address must not decide the
   * cluster. Until then claims about the members of a cluster are ignored: they would stay in the view if another
   * cluster reported its id first.
   */
  admit(packet: Packet, tag: number, isAnswer: boolean, now: Instant): Packet | Rejection {
    const belonging = this.#belonging(packet, tag, isAnswer);
    switch (belonging) {
      case 'ours':
        return packet;
      case 'introduced':
        this.#context.emit({ kind: 'cluster-id-learned', clusterId: this.#id as string });
        this.#passOn(now);
        return packet;
      case 'unasked':
        return { ...packet, messages: packet.messages.filter(({ kind }) => answerable.has(kind)) };
      case 'other':
        return 'other-cluster-id';
      case 'false':
        return 'bad-message';
      default:
        return unreachable(belonging);
    }
  }

  #belonging({ messages }: Packet, tag: number, isAnswer: boolean): ClusterMatch {
    const said = messages.find((message) => message.kind === 'cluster-id');
    if (said && clusterTag(this.#name, said.clusterId) !== tag) return 'false';
    if (this.#id !== undefined) return said && said.clusterId !== this.#id ? 'other' : 'ours';
    if (tag === 0) return 'ours';
    if (!said || !isAnswer) return 'unasked';
    this.#set(said.clusterId);
    return 'introduced';
  }

  #set(id: string): void {
    assert(isClusterId(id) && this.#id === undefined, 'the id of a cluster is set once', { id });
    this.#id = id;
    this.#header = packetHeader(this.#name, id);
    this.#clusterIdMessage = [encodeMessage({ kind: 'cluster-id', clusterId: id })];
  }

  /** Spreads the id by gossip. Members that know no id then ask for it. */
  #passOn(now: Instant): void {
    if (this.#context.phase !== 'joined') return;
    for (const introduction of this.#clusterIdMessage) this.#news.broadcast('cluster-id', introduction, now);
  }
}
