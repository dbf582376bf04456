import { unreachable, type Instant } from '@engram/kernel';
import { decodeMessage } from './codec.js';
import type { ReplicationContext } from './context.js';
import type { DivergedEntryOffers } from './diverged-entry-offers.js';
import type { EpochChecks } from './epoch-checks.js';
import type { Follower } from './follower.js';
import type { Peer, Peers } from './peers.js';
import type { PrimaryRole } from './primary-role.js';
import type { Shipper } from './shipper.js';
import { protocolVersion, type WireMessage } from './wire.js';

/** The parts of the core that take messages. */
interface Recipients {
  readonly leader: PrimaryRole;
  readonly follower: Follower;
  readonly shipper: Shipper;
  readonly offers: DivergedEntryOffers;
  readonly epochChecks: EpochChecks;
  /** A message was more than a sign of life. */
  endRest(): void;
  /** A peer has completed its handshake. */
  startHeartbeats(now: Instant): void;
}

/** Decodes what arrives on a stream, checks the handshake, and passes each message to the part that handles it. */
export class IncomingMessages {
  readonly #shared: ReplicationContext;
  readonly #peers: Peers;
  readonly #parts: Recipients;

  constructor(shared: ReplicationContext, peers: Peers, parts: Recipients) {
    this.#shared = shared;
    this.#peers = peers;
    this.#parts = parts;
  }

  received(stream: number, bytes: Uint8Array, now: Instant): void {
    const outcome = decodeMessage(bytes);
    const peer = this.#peers.byStream(stream);
    if (peer === undefined && !this.#peers.isStranger(stream)) return;
    if (outcome.kind === 'other-version')
      return this.#peers.refuse(
        stream,
        'other-version',
        `protocol version ${protocolVersion}`,
        `protocol version ${outcome.theirs}`,
        now,
      );
    if (outcome.kind === 'malformed') {
      this.#shared.counters.messagesMalformed++;
      return this.#peers.refuse(stream, 'malformed', 'a message of replication', outcome.reason, now);
    }
    if (outcome.kind === 'unknown') return;
    const { message } = outcome;
    this.#peers.heardOf(stream, now);
    if (message.kind !== 'heartbeat' || message.items.length > 0) this.#parts.endRest();
    if (message.kind === 'goodbye') return this.#goodbye(stream, peer, message, now);
    if (message.kind === 'hello') return this.#hello(stream, message, now);
    // Refuse every message before `hello`.
    if (peer?.storage === undefined) return this.#peers.refuse(stream, 'malformed', 'hello first', message.kind, now);
    this.#dispatch(peer, peer.storage, stream, message, now);
  }

  #dispatch(
    peer: Peer,
    storage: string,
    stream: number,
    message: Exclude<WireMessage, { kind: 'hello' | 'goodbye' }>,
    now: Instant,
  ): void {
    switch (message.kind) {
      case 'epoch-histories':
        return this.#parts.follower.epochHistories(stream, message.items);
      case 'positions':
        return this.#parts.leader.positions(peer, message.items, now);
      case 'entries':
        return this.#parts.follower.entries(peer, stream, message.groups, now);
      case 'appended':
        return this.#parts.leader.appended(peer, message.items, now);
      case 'refused':
        return this.#parts.leader.refused(peer, message);
      case 'fence':
        return this.#parts.follower.fence(stream, message.partition, message.epoch);
      case 'fenced':
        return this.#parts.follower.fenced(peer.node, storage, message);
      case 'offer':
        return this.#parts.leader.reappendOffered(peer, message);
      case 'offered':
        return this.#offered(message.partition, message.id, now);
      case 'snapshot-begin':
        return this.#parts.follower.snapshotBegin(stream, message);
      case 'snapshot-chunk':
        return this.#parts.follower.snapshotChunk(stream, message);
      case 'snapshot-end':
        return this.#parts.follower.snapshotEnd(stream, message);
      case 'snapshot-ack':
        return this.#parts.shipper.snapshotAcked(
          peer,
          message.partition,
          message.epoch,
          message.cursor,
          message.outcome,
        );
      case 'heartbeat':
        return this.#parts.follower.heartbeat(stream, message.items, now);
      case 'check-epoch':
      case 'epoch-checked':
        return this.#parts.epochChecks.received(peer, storage, stream, message);
      default:
        return unreachable(message);
    }
  }

  #hello(stream: number, message: Extract<WireMessage, { kind: 'hello' }>, now: Instant): void {
    const peer = this.#peers.greeted(stream, message, now);
    if (peer === undefined) return;
    this.#parts.leader.peerReady(peer);
    this.#parts.offers.tick(now);
    this.#parts.startHeartbeats(now);
  }

  #goodbye(
    stream: number,
    peer: Peer | undefined,
    { reason, ours, theirs }: Extract<WireMessage, { kind: 'goodbye' }>,
    now: Instant,
  ): void {
    this.#shared.effects.push({
      kind: 'peer-refused',
      peer: peer?.node,
      reason: `${reason}, says the peer`,
      ours: theirs,
      theirs: ours,
    });
    this.#peers.drop(stream, reason, now);
  }

  #offered(partition: number, id: number, now: Instant): void {
    const copy = this.#shared.replicas.get(partition);
    if (copy !== undefined) this.#parts.offers.offered(copy, id, now);
  }
}
