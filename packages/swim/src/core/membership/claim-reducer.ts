import { unreachable, type Instant, type NodeId } from '@engram/kernel';
import { addressOf, admissionOf, ageMs, claimOf, isReachable } from './claims.js';
import { encodeMessage } from '../transport/codec.js';
import { compareClaims } from './digest.js';
import { generationStepMax, isSameIdentity, type Member } from './member.js';
import type { MemberRecord } from './member-table.js';
import { formerMetadata, heardMetadata, metadataUnder } from './metadata.js';
import type { MetadataPulls } from './metadata-pulls.js';
import type { Newcomers } from './newcomers.js';
import type { GossipQueue } from './gossip-queue.js';
import type { PacketWriter } from '../transport/packet-writer.js';
import type { Prober } from './prober.js';
import type { VersionedMembers } from './versioned-members.js';
import { suspicionTerms, type SuspicionTerms } from './suspicion.js';
import type { Suspicions } from './suspicions.js';
import type { SwimContext } from '../swim-context.js';
import type { Claim } from '../transport/wire.js';

/**
 * How a claim reached this node. `gossip`: in a datagram. `sync`: on a stream. `first-hand`: on a stream from the
 * member itself or from a peer that this node asked.
 */
export type ClaimSource = 'gossip' | 'sync' | 'first-hand';

/** Gossip spreads a death to all members within this many intervals. */
const lateNewsGossips = 10;
const directAccusationsMax = 32;
const accusedMax = 1_024;
/**
 * An unconfirmed tombstone is forgotten after this many sync intervals. Every other tombstone lives at least as
 * long, so a stale claim cannot bring the member back.
 */
const rumourSyncs = 10;

export interface JudgementParts {
  readonly context: SwimContext;
  readonly roster: VersionedMembers;
  readonly news: GossipQueue;
  readonly writer: PacketWriter;
  readonly suspicions: Suspicions;
  readonly pulls: MetadataPulls;
  readonly prober: Prober;
  readonly probeNext: (id: NodeId) => void;
  readonly newcomers: Newcomers;
  /** Called when a member is removed from the table. Its address may still be worth contacting. */
  readonly onForgotten: (record: MemberRecord) => void;
}

/**
 * Merges claims about other members into the local view. The greater claim wins (`compareClaims`). There is one
 * exception: a death that arrives late or in a full sync is checked with the member before it is believed.
 *
 *     alive   -> #admit
 *     suspect -> #suspect, or #confirm if the member is suspect already
 *     dead    -> #markGone, or #disputeDeath if the claim is doubtful
 *     left    -> #markGone
 */
export class ClaimReducer {
  readonly #parts: JudgementParts;
  /** Claims of death about members that this node holds alive. The next probe of the member carries the claim. */
  readonly #accused = new Map<NodeId, Claim>();
  /** How many more members may be informed directly while the current frame is processed. */
  #directAccusationsLeft = 0;

  constructor(parts: JudgementParts) {
    this.#parts = parts;
  }

  /** Handles a claim about another member. */
  receive(claim: Claim, via: ClaimSource, now: Instant): void {
    const { context, roster, news } = this.#parts;
    const known = roster.get(claim.id);
    if (claim.generation > (known?.member.generation ?? roster.self.member.generation) + generationStepMax)
      return context.count('implausible');
    if (!known) return this.#hearOfUnknown(claim, via, now);
    const order = compareClaims(claim, known.member);
    if (order === 'newer') return this.#believe(claim, known, via, now);
    if (isSameIdentity(claim, known.member)) this.#mergeMetadata(claim, known, now);
    if (order === 'same' && claim.state === 'suspect') return this.#confirm(claim, now);
    // The sync peer lists this tombstone, so it is not a rumour.
    if (order === 'same' && known.isRumour && via !== 'gossip') return roster.table.put({ ...known, isRumour: false });
    // The sender is behind: it holds a member alive that is dead or has left. Spread the newer claim again.
    if (order === 'older' && claim.state !== 'dead' && claim.state !== 'left' && !isReachable(known.member))
      news.enqueueIfAbsent(claim.id, now);
  }

  /** Admits a member that was known only from a claim and has now answered a ping. */
  welcome(claim: Claim, now: Instant): void {
    const { context, roster } = this.#parts;
    if (roster.get(claim.id)) return;
    if (!this.#makeRoom()) return context.reject('members-full', claim.address);
    this.#admit(claim, undefined, now);
    roster.table.prove(claim.id);
  }

  /** Suspects a member that has not answered a probe sent at `since`. */
  suspectUnanswered(id: NodeId, since: Instant, now: Instant): void {
    const { roster } = this.#parts;
    this.#accused.delete(id);
    const record = roster.get(id);
    if (record && isReachable(record.member))
      this.#suspect({ ...claimOf(record.member, 'suspect'), by: roster.self.member.id }, since, now);
  }

  /** The member answered this node, so the claim against it was wrong. */
  clearSuspicion(id: NodeId): void {
    this.#accused.delete(id);
  }

  /**
   * Restarts the timeouts of suspicions from before this node left: refutations may have been sent while it did not
   * listen.
   */
  restartSuspicions(now: Instant): void {
    const { roster, suspicions } = this.#parts;
    for (const id of suspicions.ids)
      suspicions.begin(id, this.#terms(), roster.known(id).by ?? roster.self.member.id, now);
  }

  /**
   * Declares a suspect dead because its time to refute is over.
   *
   * One race remains. If a partition heals just before the timeout, the refutation may be in flight when this node
   * declares the death. The other members believe the fresh claim for about a second, until the refutation arrives.
   * Another probe before each declaration would close the race, but would delay every real death by a round trip and
   * its timeout. Probing again only after a partition is not possible: half of a cluster keeps hearing its own side,
   * and cannot tell that it was cut off.
   */
  declareDead(id: NodeId, now: Instant): void {
    const { context, roster, suspicions, writer } = this.#parts;
    const known = roster.get(id);
    if (known?.member.state !== 'suspect') return suspicions.end(id);
    context.stats.deaths++;
    this.#markGone({ ...claimOf(known.member, 'dead'), by: roster.self.member.id }, known, now);
    // Inform the member itself first. If it is alive, it can refute at once.
    writer.send(known.member.address, this.claimAgainst(id, now));
  }

  /**
   * The claim against a member, if there is one. It is the first claim in packets to that member, so that it can
   * refute.
   */
  claimAgainst(id: NodeId, now: Instant): Uint8Array[] {
    const { roster } = this.#parts;
    const accusation = this.#accused.get(id);
    if (accusation) return [encodeMessage(accusation)];
    const record = roster.get(id);
    return !record || id === roster.self.member.id || record.member.state === 'alive'
      ? []
      : [roster.claimBytes(id, now)];
  }

  /** Whether some member must still hear of an accusation that is not in the view. */
  get hasAccusations(): boolean {
    return this.#accused.size > 0;
  }

  /** Allows this node to inform a limited number of members directly that a full sync claims them dead. */
  beginFrame(): void {
    this.#directAccusationsLeft = directAccusationsMax;
  }

  /** Marks a dead member as left, so that a full sync with a member that still holds it dead does not bring it back. */
  markLeft(record: MemberRecord, now: Instant): void {
    this.#markGone(claimOf(record.member, 'left'), record, now);
  }

  removeExpired(now: Instant): void {
    const { context, roster } = this.#parts;
    for (const id of roster.table.tombstones) {
      const record = roster.known(id);
      const keptMs = record.isRumour ? rumourSyncs * context.options.syncMs : this.#retentionMs(record.member.state);
      if (ageMs(record, now) >= keptMs) this.#forget(record);
    }
  }

  /**
   * Stops direct messages to accused members. A claim that arrived by gossip is sent with the next probe instead,
   * because one datagram must not make this node send to many members.
   */
  endFrame(): void {
    this.#directAccusationsLeft = 0;
  }

  clear(): void {
    this.#accused.clear();
  }

  #hearOfUnknown(claim: Claim, via: ClaimSource, now: Instant): void {
    const { newcomers } = this.#parts;
    const isOver = claim.state === 'dead' || claim.state === 'left';
    if (claim.ageS * 1_000 >= this.#retentionMs(claim.state)) return;
    if (via !== 'first-hand' && !newcomers.mayEnter(now)) return isOver ? undefined : newcomers.ask(claim, now);
    if (!this.#makeRoom()) return this.#parts.context.reject('members-full', claim.address);
    switch (claim.state) {
      case 'alive':
        return this.#admit(claim, undefined, now);
      case 'suspect':
        this.#admit(claim, undefined, now);
        return this.#suspect(claim, now, now);
      case 'dead':
      case 'left':
        // Keep a tombstone even of an unknown member, so that a stale claim cannot introduce it as alive.
        return this.#markGone(claim, undefined, now, via);
      default:
        return unreachable(claim.state);
    }
  }

  #believe(claim: Claim, known: MemberRecord, via: ClaimSource, now: Instant): void {
    switch (claim.state) {
      case 'alive':
        return this.#admit(claim, known, now);
      case 'suspect':
        if (!isReachable(known.member) || claim.generation > known.member.generation) this.#admit(claim, known, now);
        return this.#suspect(claim, now, now);
      case 'dead':
        return this.#isDoubtful(claim, known.member, via)
          ? this.#disputeDeath(claim, known, now)
          : this.#markGone(claim, known, now, via);
      case 'left':
        return this.#markGone(claim, known, now, via);
      default:
        return unreachable(claim.state);
    }
  }

  /**
   * Gossip spreads a death within a few seconds. A claim that arrives later, or in a full sync, may come from the
   * other side of a partition that has just healed, where this member was unreachable but not dead.
   */
  #isDoubtful(claim: Claim, known: Member, via: ClaimSource): boolean {
    return (
      isReachable(known) &&
      (via !== 'gossip' ||
        (known.state === 'alive' && claim.ageS * 1_000 >= lateNewsGossips * this.#parts.context.options.gossipMs))
    );
  }

  /**
   * Records the member as alive under the identity of the claim. The metadata of the claim replaces the known one,
   * whatever its version: what a member publishes itself always wins over what other nodes invented.
   */
  #admit(claim: Claim, known: MemberRecord | undefined, now: Instant): void {
    const { news, prober, pulls, roster, suspicions } = this.#parts;
    const before = known?.member;
    const { metadata, metadataHash } =
      claim.state === 'alive' ? heardMetadata(claim, known) : metadataUnder(claim, known);
    const member: Member = {
      id: claim.id,
      generation: claim.generation,
      incarnation: claim.incarnation,
      address: claim.address,
      state: 'alive',
      metadata,
    };
    suspicions.end(claim.id);
    this.#accused.delete(claim.id);
    prober.rounds.add(claim.id);
    news.add(claim.id);
    roster.put(admissionOf(before, member), { member, by: undefined, since: now, agedMs: 0, metadataHash });
    if (!metadata.bytes) pulls.soon(claim.id, now);
    news.enqueue(claim.id, now);
  }

  /**
   * Takes newer metadata for a known identity. There are two causes: a suspicion, which carries no metadata, arrived
   * before the member's own claim, or another node forged the metadata. The higher version wins, so that all members
   * agree. The owner receives a forged claim too, and refutes it.
   */
  #mergeMetadata(claim: Claim, known: MemberRecord, now: Instant): void {
    const { id, metadata: claimed } = claim;
    const { news, pulls, roster } = this.#parts;
    if (!claimed || claimed.version <= known.member.metadata.version || !isReachable(known.member)) return;
    const { metadata, metadataHash } = heardMetadata(claim, known);
    roster.put('member-updated', { ...known, member: { ...known.member, metadata }, metadataHash });
    if (!metadata.bytes) pulls.soon(id, now);
    if (known.member.state === 'alive') news.enqueue(id, now);
  }

  /** `since` is the last moment at which the suspect might have answered the accuser. */
  #suspect(claim: Claim, since: Instant, now: Instant): void {
    const { context, news, roster, suspicions } = this.#parts;
    const known = roster.known(claim.id);
    const by = claim.by ?? roster.self.member.id;
    if (known.member.state === 'suspect' && compareClaims(claim, known.member) === 'same')
      return this.#confirm(claim, now);
    context.stats.suspicions++;
    const terms = this.#terms();
    suspicions.begin(claim.id, terms, by, since);
    const { metadata, metadataHash } = metadataUnder(claim, known);
    const member: Member = {
      id: claim.id,
      generation: claim.generation,
      incarnation: claim.incarnation,
      address: addressOf(claim, known.member),
      state: 'suspect',
      metadata,
    };
    roster.put('member-suspect', { member, by, since: now, agedMs: 0, metadataHash });
    news.enqueue(claim.id, now);
    this.#probeInTurnOrAtOnce(claim.id, terms);
  }

  #confirm(claim: Claim, now: Instant): void {
    const { news, roster, suspicions } = this.#parts;
    if (!claim.by || !suspicions.confirm(claim.id, claim.by)) return;
    roster.table.put({ ...roster.known(claim.id), by: claim.by });
    news.enqueue(claim.id, now);
  }

  /**
   * Lets about twice as many members as the confirmations need probe the suspect next. More would flood the suspect.
   */
  #probeInTurnOrAtOnce(id: NodeId, { confirmationsWanted }: SuspicionTerms): void {
    const { context, probeNext, roster } = this.#parts;
    const share = (2 * (confirmationsWanted + 1)) / Math.max(1, roster.table.reachable.size);
    if (context.random.chance(Math.min(1, share))) probeNext(id);
  }

  #terms(): SuspicionTerms {
    const { periodMs, suspicionMult, suspicionMaxMult } = this.#parts.context.options;
    return suspicionTerms(this.#parts.roster.reachableCount, periodMs, suspicionMult, suspicionMaxMult);
  }

  /**
   * Handles a doubtful claim of death about a member that this node holds alive. Either this node missed the death,
   * and its own probe or other members will confirm it; or the member is alive on this side of a partition that has
   * just healed. The member is informed at once, so that it can refute, and is probed next.
   */
  #disputeDeath(claim: Claim, known: MemberRecord, now: Instant): void {
    const { probeNext, writer } = this.#parts;
    if (this.#accused.size < accusedMax) this.#accused.set(claim.id, claim);
    probeNext(claim.id);
    if (this.#directAccusationsLeft <= 0) return;
    this.#directAccusationsLeft--;
    writer.send(known.member.address, this.claimAgainst(claim.id, now));
  }

  #markGone(claim: Claim, known: MemberRecord | undefined, now: Instant, via: ClaimSource = 'gossip'): void {
    const { context, news, roster } = this.#parts;
    const { id, address, generation, incarnation, state } = claim;
    this.#stopTracking(id);
    news.remove(id);
    // Metadata of dead members is not exchanged, so it must not make views differ. Its version is set to 0.
    const { metadata, metadataHash } = formerMetadata(claim, known);
    const member: Member = {
      id,
      generation,
      incarnation,
      address: known ? addressOf(claim, known.member) : address,
      state,
      metadata,
    };
    const isRumour = via === 'gossip' && known?.isRumour !== false && !roster.table.isProven(id);
    roster.put(state === 'left' ? 'member-left' : 'member-dead', {
      member,
      by: claim.by,
      since: now,
      agedMs: claim.ageS * 1_000,
      metadataHash,
      isRumour,
    });
    // An old tombstone needs no gossip. Full syncs carry it to members that lack it.
    if (claim.ageS * 1_000 < context.options.syncMs) news.enqueue(id, now);
  }

  /** Stops all probes, suspicions and metadata pulls of a member, and forgets its terms. */
  #stopTracking(id: NodeId): void {
    const { context, prober, pulls, suspicions } = this.#parts;
    context.peers.forget(id);
    suspicions.end(id);
    this.#accused.delete(id);
    pulls.delete(id);
    prober.rounds.remove(id);
    prober.cancelProbeOf(id);
  }

  #retentionMs(state: Member['state']): number {
    const { leftMs, deadMs } = this.#parts.context.options;
    return state === 'left' ? leftMs : state === 'dead' ? deadMs : Infinity;
  }

  #makeRoom(): boolean {
    const { context, roster } = this.#parts;
    if (roster.table.size < context.options.membersMax) return true;
    const evicted = roster.table.evictable();
    if (evicted === undefined) return false;
    this.#forget(roster.known(evicted));
    return true;
  }

  #forget(record: MemberRecord): void {
    const { news, onForgotten, roster } = this.#parts;
    const { member } = record;
    this.#stopTracking(member.id);
    news.forget(member.id);
    onForgotten(record);
    roster.remove(member);
  }
}
