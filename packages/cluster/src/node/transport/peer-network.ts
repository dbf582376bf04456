import type { ClusterId, NodeId } from '@engram/kernel';
import type { ClusterMap } from '@engram/placement';
import type { ReplicationInput } from '@engram/replication/internal/core';
import type { ClusterEvent, NodeInfo, SeenNode } from '../../core/cluster-messages.js';
import { unheardIn } from '../../core/control-codec.js';
import type { ReplicatedNodeOptions } from '../driver-options.js';
import { NodeAddresses } from '../membership/node-addresses.js';
import { PeerLinks, type ForwardedCalls } from './peer-links.js';

interface LocalNode {
  /** Whether it has started with an empty disk. */
  readonly isNew: boolean;
  isReplicating(): boolean;
  wasRecovered(): boolean;
  clusterId(): ClusterId | undefined;
  map(): ClusterMap | undefined;
  dispatch(event: ClusterEvent): void;
  /** Gets the control messages that arrive before replication starts. */
  onRumour(bytes: Uint8Array): void;
  onNewStream(peer: NodeId): void;
}

/** Knows who the other nodes are and where, keeps the links to them, and turns what arrives into events of the core. */
export class PeerNetwork {
  readonly links: PeerLinks;
  readonly #local: LocalNode;
  readonly #addresses = new NodeAddresses();
  readonly #ownCalls = new Map<string, ForwardedCalls['answer']>();
  #seen: readonly SeenNode[] = [];
  #refusals: ReadonlyMap<NodeId, string> = new Map();

  constructor(options: ReplicatedNodeOptions, local: LocalNode) {
    const { nodeId: id, log, ports, random } = options;
    this.#local = local;
    const linkRandom = random.fork('links');
    this.links = new PeerLinks({
      self: id,
      clusterId: () => local.clusterId(),
      keys: options.keys,
      isExpected: (node) => this.#isExpected(node),
      refusalOf: (node) => this.#refusals.get(node),
      hasLeft: (node) => {
        const seen = this.#seen.find(({ id }) => id === node);
        // Membership does not tell a new node who left before it came.
        return seen === undefined ? local.isNew : seen.hasLeft === true;
      },
      addressOf: (node) => this.addressOf(node, 'grpc'),
      onNotReached: (node, address) => this.#addresses.notReached(node, address),
      maxMessageBytes: options.maxMessageBytes,
      onStreamLost: options.onStreamLost,
      log,
      clock: ports?.clock,
      wallClockMs: ports?.wallClockMs,
      connect: options.connect ?? ports?.connect,
      // A `connect` of the caller may encrypt, and cannot be taken apart.
      relaying:
        options.connect || !ports?.connect
          ? undefined
          : {
              ...(ports.encryption ?? { connectPlain: ports.connect }),
              isRunning: (node) => this.#seen.some((seen) => seen.id === node && isRunning(seen)),
              isGone: (node) => !this.#seen.some((seen) => seen.id === node && seen.alive),
              relays: () => this.#seen.filter((seen) => isRunning(seen) && seen.card).map((seen) => seen.id),
              changed: (peer) => this.#replicate({ kind: 'peer-back', peer }),
              portsClosed: (nodes) => local.dispatch({ kind: 'ports-closed', nodes }),
            },
      random: () => linkRandom.float(),
      onControl: (from, bytes) => this.#controlReceived(from, bytes),
      replication: {
        opened: (peer, stream) => {
          local.onNewStream(peer);
          this.#replicate({ kind: 'stream-opened', peer, stream });
        },
        failed: (peer) => this.#replicate({ kind: 'stream-open-failed', peer }),
        accepted: (stream, peer) => {
          local.onNewStream(peer);
          if (local.isReplicating()) this.#replicate({ kind: 'stream-accepted', stream });
          else this.links.closeStream(stream, 'this node does not belong to the cluster yet');
        },
        received: (stream, bytes) => this.#replicate({ kind: 'stream-received', stream, bytes }),
        receiving: (stream) => this.#replicate({ kind: 'stream-receiving', stream }),
        closed: (stream) => this.#replicate({ kind: 'stream-closed', stream }),
      },
    });
  }

  /** Nodes as membership reports them, which is newer than the roster. */
  get seen(): readonly SeenNode[] {
    return this.#seen;
  }

  membersChanged(nodes: readonly SeenNode[]): void {
    const reached = new Map(this.#seen.filter(({ alive }) => alive).map(({ id, card }) => [id, card?.addresses.grpc]));
    const back = nodes.filter(
      ({ id, alive, card }) => alive && (!reached.has(id) || reached.get(id) !== card?.addresses.grpc),
    );
    this.#seen = nodes;
    this.#refusals = new Map(nodes.flatMap(({ id, refusal }) => (refusal === undefined ? [] : [[id, refusal]])));
    this.#addresses.told(new Map(nodes.flatMap(({ id, card }) => (card ? [[id, card.addresses]] : []))));
    this.#local.dispatch({ kind: 'members-changed', nodes });
    // A node may connect before membership has its version.
    for (const [id, refusal] of this.#refusals) this.links.disconnect(id, refusal);
    for (const { id } of back) {
      this.links.isBack(id);
      this.#replicate({ kind: 'peer-back', peer: id });
    }
  }

  rosterChanged(roster: readonly Pick<NodeInfo, 'id' | 'addresses'>[]): void {
    this.#addresses.agreed(new Map(roster.map(({ id, addresses }) => [id, addresses])));
  }

  addressOf(node: NodeId, purpose: 'grpc' | 'http'): string | undefined {
    if (this.#refusals.has(node)) return undefined;
    return (
      this.#addresses.of(node, purpose) ??
      this.#local.map()?.forgotten?.find(({ id }) => id === node)?.addresses[purpose]
    );
  }

  /** Sets who answers the methods that `answerCall` has not named. */
  answerForwarded({ answer, ...forwarded }: ForwardedCalls): void {
    this.links.answerForwarded({
      ...forwarded,
      answer: (method, request, call) => (this.#ownCalls.get(method) ?? answer)(method, request, call),
    });
  }

  answerCall(method: string, answer: ForwardedCalls['answer']): void {
    this.#ownCalls.set(method, answer);
  }

  /**
   * Without a map, members cannot be told from strangers, so every node is expected. The voters must confirm what
   * such a node claims. After a recovery, lost nodes that this one has never known must be able to learn of it.
   */
  #isExpected(node: NodeId): boolean {
    const map = this.#local.map();
    if (map === undefined || this.#local.wasRecovered()) return true;
    return map.roster.some(({ id }) => id === node) || this.#seen.some(({ id }) => id === node);
  }

  #controlReceived(from: NodeId, bytes: Uint8Array): void {
    if (!this.#local.isReplicating()) return this.#local.onRumour(bytes);
    // A node that forwards no requests learns of a closed port only from such a report.
    for (const node of unheardIn(bytes)) this.links.dialer.closedPorts?.suspect(node);
    this.#local.dispatch({ kind: 'control-received', from, bytes });
  }

  #replicate(event: ReplicationInput): void {
    this.#local.dispatch({ kind: 'replication', event });
  }
}

const isRunning = ({ alive, suspect }: SeenNode): boolean => alive && suspect !== true;
