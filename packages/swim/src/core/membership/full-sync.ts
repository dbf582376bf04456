import { instant, plusMs, type Instant, type NodeId } from '@engram/kernel';
import { claimOf } from './claims.js';
import { encodeMessage } from '../transport/codec.js';
import type { SeedContacts } from './seed-contacts.js';
import { bucketCount, bucketOf, compareClaims } from './digest.js';
import type { Joining } from './joining.js';
import type { Address, Identity } from './member.js';
import type { StreamId } from '../messages.js';
import type { OpenStreams, SyncPurpose } from '../transport/open-streams.js';
import type { LocalMember } from './local-member.js';
import type { PacketWriter } from '../transport/packet-writer.js';
import type { VersionedMembers } from './versioned-members.js';
import { datagramReservedBytes } from '../options.js';
import { payloadBytesMax } from '../transport/terms.js';
import type { SwimContext } from '../swim-context.js';
import { digestPage, exchangeFor } from './sync-plan.js';
import type { Claim, DigestEntry, Packet, WireMessage } from '../transport/wire.js';

/** A member receives one ping per period on average. Four periods without any are rare. */
const agreementPeriods = 4;
const skippedMax = 5;
/** In a larger cluster, gossip repeats a claim often enough to reach every member. */
const greetedMax = 16;

export interface FullSyncParts {
  readonly context: SwimContext;
  readonly roster: VersionedMembers;
  readonly writer: PacketWriter;
  readonly streams: OpenStreams;
  readonly seeds: SeedContacts;
  readonly joining: Joining;
  readonly own: LocalMember;
}

/**
 * Two members compare their complete views and exchange the differences. A join is such a sync with each seed.
 *
 *     a => claim(a), sync-buckets => b => claim(b), sync-digest => a => claims, sync-wants => b
 *     b => claims, sync-done => a
 *
 * If not all differences fit, `a` starts another round. The answering side keeps no state between frames.
 */
export class FullSync {
  readonly #parts: FullSyncParts;
  /** Start of the last full sync that this node began. */
  #comparedAt = instant(0);
  #strangerSyncAt = instant(0);
  /** When the ping of another member last showed that it holds the same view. */
  #agreedAt: Instant | undefined;
  #skipped = 0;
  /** The incarnation with which this node last greeted the members. */
  #greetedAs: number | undefined;

  constructor(parts: FullSyncParts) {
    this.#parts = parts;
  }

  begin(to: Address, joining: boolean, now: Instant): void {
    this.#beginRound(to, joining, 0, now);
  }

  /** A ping showed that its sender holds the same view. */
  agreed(now: Instant): void {
    this.#agreedAt = now;
  }

  /**
   * Whether the regular full sync should run this time. While the pings of other members show that they hold the
   * same view, a full sync would find nothing, and it costs as much as a second of probing. Only every sixth one
   * runs then.
   */
  isDue(now: Instant): boolean {
    const { periodMs } = this.#parts.context.options;
    const isAgreed = this.#agreedAt !== undefined && now < plusMs(this.#agreedAt, agreementPeriods * periodMs);
    this.#skipped = isAgreed && this.#skipped < skippedMax ? this.#skipped + 1 : 0;
    return this.#skipped === 0;
  }

  /**
   * Starts a full sync early, because another member holds a different view. While gossip is spreading, differences
   * are expected, so early syncs are only a little more frequent than regular ones. Without gossip, a difference
   * means that gossip has missed something.
   */
  beginEarly(id: NodeId, isNewsAbout: boolean, now: Instant): void {
    const { context, roster } = this.#parts;
    const { syncMs, periodMs } = context.options;
    const spacingMs = isNewsAbout ? syncMs / 5 : 2 * periodMs;
    if (now < plusMs(this.#comparedAt, spacingMs) || !roster.table.reachable.has(id) || context.phase !== 'joined')
      return;
    this.begin(roster.known(id).member.address, false, now);
  }

  /**
   * Starts a full sync with a node that does not know this node's current identity, or the reverse. At most once per
   * period.
   */
  beginWithStranger(address: Address, now: Instant): void {
    if (this.#strangerSyncAt > now) return;
    this.#strangerSyncAt = plusMs(now, this.#parts.context.options.periodMs);
    this.begin(address, false, now);
  }

  serveBuckets(stream: StreamId, asking: Packet, fingerprints: readonly number[], now: Instant): void {
    const { context, roster, writer } = this.#parts;
    const page = digestPage(roster.table, fingerprints, context.random.below(bucketCount), this.#entriesMax);
    writer.sendFrame(stream, [
      this.#ownClaim(now),
      ...this.#namesake(asking, now),
      encodeMessage({ kind: 'sync-digest', ...page }),
    ]);
  }

  /** Includes this node's own claim again, because the claims in the request may have made it refute. */
  serveWants(stream: StreamId, peer: NodeId, wanted: readonly NodeId[], now: Instant): void {
    // A member may have become a rumour since the digest listed it. The peer would keep that tombstone for days.
    const ids = wanted.filter((id) => id === peer || !this.#parts.roster.get(id)?.isRumour);
    this.#parts.writer.sendFrame(stream, [
      ...this.#entriesFor(ids, now),
      this.#ownClaim(now),
      encodeMessage({ kind: 'sync-done' }),
    ]);
  }

  compare(
    stream: StreamId,
    conversation: SyncPurpose,
    peer: Identity,
    digest: Extract<WireMessage, { kind: 'sync-digest' }>,
    now: Instant,
  ): void {
    const { seeds, roster, writer } = this.#parts;
    const self = roster.self.member.id;
    seeds.answered(conversation.to, peer);
    if (peer.id === self && peer.generation === roster.self.member.generation)
      return this.#metOurselves(stream, conversation);
    conversation.more = digest.more;
    const own = digest.entries.find(({ id }) => id === self);
    const askBack = own ? this.#compareSelf(own, peer.id, now) : [];
    const exchange = exchangeFor(roster.table, digest, self);
    const wants = [...exchange.wants, ...askBack];
    const isBehindUs = own
      ? compareClaims(own, roster.self.member) === 'older'
      : digest.buckets.includes(bucketOf(self));
    const offers = isBehindUs ? [self, ...exchange.offers] : [...exchange.offers];
    // No exchange lists a rumour, but the peer must hear the one about itself to refute it.
    if (roster.get(peer.id)?.isRumour) offers.unshift(peer.id);
    if (wants.length + offers.length === 0) return this.done(stream, conversation, peer.id, now);
    writer.sendFrame(stream, [...this.#entriesFor(offers, now), encodeMessage({ kind: 'sync-wants', ids: wants })]);
  }

  done(stream: StreamId, { to, joining, round, more }: SyncPurpose, peer: NodeId, now: Instant): void {
    this.#parts.streams.end(stream);
    // Each round resolves at least one bucket, so the number of rounds is limited.
    if (more && round < bucketCount) return this.#beginRound(to, joining, round + 1, now);
    if (joining) this.#greet(peer, now);
    this.#parts.joining.contacted(
      to,
      peer === this.#parts.roster.self.member.id ? 'another process runs there under the name of this node' : undefined,
    );
  }

  /** Tells each member of a small cluster that this node has entered. One that gossip misses would learn it seconds later. */
  #greet(seed: NodeId, now: Instant): void {
    const { roster, writer } = this.#parts;
    const { incarnation } = roster.self.member;
    const others = roster.table.reachable.items.filter((id) => id !== seed);
    if (this.#greetedAs === incarnation || others.length === 0 || others.length > greetedMax) return;
    this.#greetedAs = incarnation;
    for (const id of others) writer.send(roster.known(id).member.address, [this.#ownClaim(now)]);
  }

  #metOurselves(stream: StreamId, { to }: SyncPurpose): void {
    this.#parts.streams.end(stream);
    this.#parts.joining.isOurselves(to);
  }

  #beginRound(to: Address, joining: boolean, round: number, now: Instant): void {
    const { context, joining: attempt, roster, streams } = this.#parts;
    if (streams.syncWith(to)) return;
    context.stats.syncs++;
    this.#comparedAt = now;
    const buckets = encodeMessage({ kind: 'sync-buckets', fingerprints: roster.table.fingerprints });
    const opened = streams.open(
      { purpose: 'sync', to, joining, round, more: false },
      [this.#ownClaim(now), buckets],
      now,
    );
    if (!opened) attempt.contacted(to, 'too many streams are open');
  }

  /**
   * The known member with the sender's id, if it has another address: two nodes were given the same id. Or if it is a rumoured
   * tombstone that outranks the sender, which must refute it and finds it in no digest.
   */
  #namesake({ from, messages }: Packet, now: Instant): Uint8Array[] {
    const { roster } = this.#parts;
    const said = messages.find((message): message is Claim => message.kind === 'claim' && message.id === from.id);
    const held = roster.get(from.id);
    if (!said || !held) return [];
    return held.isRumour === true || said.address !== held.member.address ? [roster.claimBytes(from.id, now)] : [];
  }

  /**
   * Compares the peer's entry for this node with its actual state, and refutes a claim that is newer. Returns this
   * node's id if the full claim is needed first: for a live identity above this one, which may be another node with
   * the same id, and for metadata that this node did not publish.
   */
  #compareSelf(own: DigestEntry, peer: NodeId, now: Instant): NodeId[] {
    const { id, address, generation, metadata } = this.#parts.roster.self.member;
    const order = compareClaims(own, this.#parts.roster.self.member);
    if (order === 'same' && own.metadataVersion > metadata.version) return [id];
    if (order !== 'newer') return [];
    const isOver = own.state === 'dead' || own.state === 'left';
    if (!isOver && (own.state === 'alive' || own.generation > generation)) return [id];
    this.#parts.own.hear({ ...claimOf({ ...own, address }, own.state), by: peer }, now);
    return [];
  }

  /** Full claims for the peer. A suspect gets an `alive` claim as well, because a suspicion carries no metadata. */
  #entriesFor(ids: readonly NodeId[], now: Instant): Uint8Array[] {
    const { roster } = this.#parts;
    const claims: Uint8Array[] = [];
    // Twice the size of a step, because a bucket is always listed as a whole.
    for (const id of ids.slice(0, 2 * this.#entriesMax)) {
      const record = roster.get(id);
      if (!record) continue;
      if (record.member.state === 'suspect' && record.member.metadata.version > 0)
        claims.push(encodeMessage(roster.claim({ ...record, member: { ...record.member, state: 'alive' } }, now)));
      claims.push(roster.claimBytes(id, now));
    }
    return claims;
  }

  /** The size of a step, which must also fit into a frame of the peer. */
  get #entriesMax(): number {
    const { context, writer } = this.#parts;
    const { syncEntriesMax, metadataInlineBytesMax } = context.options;
    const fitting = Math.floor(payloadBytesMax(writer.askerTerms) / (datagramReservedBytes + metadataInlineBytesMax));
    return Math.max(1, Math.min(syncEntriesMax, fitting));
  }

  #ownClaim(now: Instant): Uint8Array {
    return this.#parts.roster.claimBytes(this.#parts.roster.self.member.id, now);
  }
}
