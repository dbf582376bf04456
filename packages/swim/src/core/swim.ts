import {
  instant,
  msBetween,
  plusMs,
  unreachable,
  type Core,
  type Instant,
  type NodeId,
  type Random,
  type Wake,
} from '@engram/kernel';
import { earliest } from '@engram/kernel/internal/timing';
import { ageMs, isReachable } from './membership/claims.js';
import { ClusterIdentity } from './membership/cluster-identity.js';
import { ReconnectTargets } from './membership/reconnect-targets.js';
import { FullSync } from './membership/full-sync.js';
import { IdConflictCheck } from './membership/id-conflict-check.js';
import { Inbound } from './inbound.js';
import { later } from './instants.js';
import { Joining } from './membership/joining.js';
import { ClaimReducer } from './membership/claim-reducer.js';
import { Leaving } from './membership/leaving.js';
import { stallWeight } from './membership/local-health.js';
import { noMetadata, type Address, type Identity, type Member, type MembershipView } from './membership/member.js';
import type { RequestId, StreamId, SwimEffect, SwimEvent } from './messages.js';
import { checkMetadata, metadataHash, ownMetadata } from './membership/metadata.js';
import { MetadataPulls } from './membership/metadata-pulls.js';
import { Newcomers } from './membership/newcomers.js';
import { GossipQueue } from './membership/gossip-queue.js';
import { OpenStreams } from './transport/open-streams.js';
import { resolveSwimOptions, type ResolvedSwimOptions, type SwimOptions } from './options.js';
import { LocalMember } from './membership/local-member.js';
import { PacketWriter } from './transport/packet-writer.js';
import { PeerTerms } from './transport/terms.js';
import { Prober } from './membership/prober.js';
import { RefusalCheck } from './membership/refusal-check.js';
import { Relays } from './membership/relays.js';
import { SeedContacts, seedsPerJoin } from './membership/seed-contacts.js';
import { VersionedMembers } from './membership/versioned-members.js';
import type { SwimStats } from './stats.js';
import { StallGuard } from './membership/stall-guard.js';
import { Suspicions } from './membership/suspicions.js';
import { SwimContext, type Phase } from './swim-context.js';
import { checkSelf, type SwimSelf } from './swim-self.js';
import { UserMessages } from './broadcasts/user-messages.js';

/**
 * SWIM (Das, Gupta, Motivala, 2002) with Lifeguard (Dadgar, Phillips, Currey, 2017) as a state machine: cluster
 * membership and failure detection.
 *
 * Four things go beyond the papers:
 *
 * - Identities have a generation that grows with each start, so a restart beats every old claim.
 * - Everything that a packet reports about members is a claim, and the claims about one member are totally ordered.
 *   All orders of arrival lead to the same view.
 * - A death that a full sync reports is checked with the member before it is believed. Two halves of a cluster that
 *   meet again therefore do not declare each other dead.
 * - A suspicion is timed from the unanswered probe. A few random members probe the suspect at once, so a real death
 *   is confirmed within the minimum suspicion timeout.
 *
 * This class dispatches commands and timers to its parts, and `inbound.ts` does so for what other members send:
 *
 *     prober             probes one member per period          relays         probe for other members
 *     claim-reducer      merges claims into the view           suspicions     time out suspects
 *     newcomers          pings members before admission        local-member   this node, and its refutations
 *     versioned-members  the view itself                       gossip-queue   gossip, sent or piggybacked
 *     packet-writer      creates packets                       open-streams   streams for the parts below
 *     full-sync, metadata-pulls, user-messages, id-conflict-check
 *     joining, leaving, seed-contacts, reconnect-targets, cluster-identity, stall-guard, refusal-check
 */
export class SwimCore implements Core<SwimEvent, SwimEffect> {
  readonly #context: SwimContext;
  readonly #cluster: ClusterIdentity;
  readonly #id: NodeId;
  readonly #roster: VersionedMembers;
  readonly #news: GossipQueue;
  readonly #writer: PacketWriter;
  readonly #streams: OpenStreams;
  readonly #prober: Prober;
  readonly #refusals: RefusalCheck;
  readonly #relays: Relays;
  readonly #newcomers: Newcomers;
  readonly #suspicions = new Suspicions();
  readonly #pulls: MetadataPulls;
  readonly #judgement: ClaimReducer;
  readonly #own: LocalMember;
  readonly #inquiry: IdConflictCheck;
  readonly #joining: Joining;
  readonly #contacts: ReconnectTargets;
  readonly #seeds: SeedContacts;
  readonly #sync: FullSync;
  readonly #userMessages: UserMessages;
  readonly #stalls: StallGuard;
  readonly #inbound: Inbound;

  #leaving: Leaving | undefined;
  #isolated = false;
  #syncAt = instant(0);
  #contactAt = instant(0);
  #lastHandled = instant(0);
  #joinedAt = instant(0);

  constructor(self: SwimSelf, random: Random, options: SwimOptions = {}) {
    const resolved = resolveSwimOptions(options);
    checkSelf(self);
    checkMetadata(self.metadata ?? new Uint8Array(0), resolved);
    const context = new SwimContext(resolved, random, new PeerTerms((id) => this.member(id)));
    const identity: Identity = { id: self.id, generation: self.generation, incarnation: 0 };
    this.#context = context;
    this.#id = self.id;
    this.#roster = rosterOf(context, self, identity);
    this.#contacts = new ReconnectTargets(self.address, resolved.addressesMax);
    this.#seeds = new SeedContacts(self.address, this.#roster.table, resolved, random.fork('seeds'));
    this.#stalls = new StallGuard(resolved.stallGraceMs);
    this.#joining = new Joining(context);
    this.#news = new GossipQueue(context, this.#roster, random.fork('gossip'));
    this.#cluster = new ClusterIdentity(self.cluster, self.clusterId, context, this.#news);
    this.#writer = new PacketWriter(context, this.#cluster, this.#roster, identity, this.#news);
    this.#streams = new OpenStreams(context, this.#writer);
    this.#inquiry = new IdConflictCheck(context, this.#roster, this.#writer, this.#streams);
    this.#relays = new Relays(context, this.#roster, this.#writer);
    this.#newcomers = new Newcomers(context, this.#writer);
    this.#pulls = new MetadataPulls(context, this.#roster, this.#writer, this.#streams);
    this.#prober = new Prober(context, this.#roster, this.#writer, this.#streams, random.fork('probes'), (id, now) =>
      this.#judgement.claimAgainst(id, now),
    );
    this.#refusals = new RefusalCheck(context, this.#roster, this.#writer, this.#streams, random.fork('refusals'));
    this.#judgement = new ClaimReducer({
      context,
      roster: this.#roster,
      news: this.#news,
      writer: this.#writer,
      suspicions: this.#suspicions,
      pulls: this.#pulls,
      prober: this.#prober,
      probeNext: (id) => this.#probeNext(id),
      newcomers: this.#newcomers,
      onForgotten: ({ member: { id, state, address }, isRumour = false }) => {
        this.#refusals.forget(id);
        if (state === 'dead') this.#contacts.remember(address, isRumour);
      },
    });
    this.#own = new LocalMember(context, this.#roster, this.#news, this.#writer, this.#streams);
    this.#sync = new FullSync({
      context,
      roster: this.#roster,
      writer: this.#writer,
      streams: this.#streams,
      seeds: this.#seeds,
      joining: this.#joining,
      own: this.#own,
    });
    this.#userMessages = new UserMessages(context, self.id, this.#roster, this.#news, this.#writer, this.#streams);
    this.#inbound = new Inbound({
      context,
      cluster: this.#cluster,
      roster: this.#roster,
      news: this.#news,
      writer: this.#writer,
      streams: this.#streams,
      prober: this.#prober,
      refusals: this.#refusals,
      relays: this.#relays,
      newcomers: this.#newcomers,
      pulls: this.#pulls,
      judgement: this.#judgement,
      own: this.#own,
      inquiry: this.#inquiry,
      joining: this.#joining,
      sync: this.#sync,
      userMessages: this.#userMessages,
      leaving: () => this.#leaving,
      onLeft: (leaving) => this.#left(leaving),
      onSuperseded: (generation, address) => this.#superseded(generation, address),
    });
  }

  /** All members as of the last change event. Returns the same object until the next change. */
  view(): MembershipView {
    return this.#roster.view();
  }
  /** For how long a member has been in its state, as far as this node knows. @internal */
  stateAgeMs(id: NodeId, now: Instant): number {
    const record = this.#roster.get(id);
    return record ? ageMs(record, now) : 0;
  }
  /** A member of the current view; undefined if the id is unknown. */
  member(id: NodeId): Member | undefined {
    return this.#roster.get(id)?.member;
  }
  /** This node as a member of its own view. */
  self(): Member {
    return this.#roster.self.member;
  }
  get phase(): Phase {
    return this.#context.phase;
  }
  get clusterId(): string | undefined {
    return this.#cluster.id;
  }
  get options(): ResolvedSwimOptions {
    return this.#context.options;
  }
  /** The versions and limits that members have told. @internal */
  get peers(): PeerTerms {
    return this.#context.peers;
  }
  /** When this node last began to take part. @internal */
  get joinedAt(): Instant {
    return this.#joinedAt;
  }
  /** Whether a join still waits for its seeds. @internal */
  get isJoining(): boolean {
    return this.#joining.isUnderWay;
  }
  /** Whether no member has probed this node lately, so that its address may be wrong. @internal */
  get isUnprobed(): boolean {
    return this.#own.isUnprobed;
  }
  /** Whether a broadcast of this node has transmissions left, and a member to go to. @internal */
  get isGossipingOwnBroadcasts(): boolean {
    return this.#userMessages.isGossipingOwn;
  }

  /** The member whose metadata a stream of this node pulls; undefined for any other stream. @internal */
  metadataOwnerOf(stream: StreamId): NodeId | undefined {
    const conversation = this.#streams.get(stream);
    return conversation?.purpose === 'metadata' ? conversation.id : undefined;
  }

  /** A snapshot of the counters and the current values. */
  stats(): SwimStats {
    const { stats, health } = this.#context;
    return {
      ...stats,
      rejected: { ...stats.rejected },
      healthScore: health.score,
      ...this.#roster.table.counts,
      gossipQueued: this.#news.claimsQueued,
      broadcastsQueued: this.#news.broadcastsQueued,
    };
  }

  handle(event: SwimEvent | Wake, now: Instant): readonly SwimEffect[] {
    this.#noticeStall(now);
    this.#absorb(event, now);
    this.#noticeIsolation();
    this.#refusals.plan(now);
    this.#lastHandled = now;
    return this.#context.takeEffects();
  }

  nextWake(): Instant | undefined {
    if (!this.#context.isActive)
      return this.#inquiry.isUnderWay ? earliest(this.#streams.nextDeadline, this.#inquiry.endAt) : undefined;
    if (this.#stalls.until !== undefined) return this.#stalls.until;
    return earliest(
      this.#prober.askAt,
      this.#prober.periodEndAt,
      this.#refusals.nextDeadline,
      this.#syncAt,
      this.#contactAt,
      this.#seeds.roundAt,
      this.#news.gossipAt,
      this.#suspicions.nextDeadline,
      this.#relays.nextDeadline,
      this.#streams.nextDeadline,
      this.#pulls.nextDeadline,
      this.#own.refuteAt,
      this.#leaving?.tryAt,
    );
  }

  #absorb(event: SwimEvent | Wake, now: Instant): void {
    switch (event.kind) {
      case 'wake':
        return this.#onWake(now);
      case 'datagram-received':
        this.#own.received(now);
        return this.#inbound.datagram(event.from, event.bytes, now);
      case 'stream-received':
        this.#own.received(now);
        return this.#inbound.frame(event.stream, event.from, event.bytes, now);
      case 'stream-closed':
        return this.#inbound.streamOver(event.stream, event.reason, now);
      case 'join':
        return this.#join(event, now);
      case 'leave':
        return this.#leave(event.request, now);
      case 'check-id-conflict':
        return this.#inquire(event.request, now);
      case 'supersede':
        return this.#supersede(event.request, event.generation, now);
      case 'seeds-resolved':
        return this.#contactSeeds(this.#seeds.replace(event.addresses, now), now);
      case 'address-found':
        return this.#considerMove(event, now);
      case 'set-metadata':
        return this.#own.setMetadata(event, now);
      case 'metadata-fetched':
        if (this.#context.isActive) this.#pulls.pulled(event.id, event);
        return;
      case 'broadcast':
        return this.#userMessages.broadcast(event, now);
      case 'send-message':
        return this.#userMessages.send(event, now);
      case 'forget':
        return this.#forgetOnDemand(event.request, event.id, now);
      case 'doubt':
        return this.#probeNext(event.id);
      case 'restart-seen':
        return this.#syncWithRestarted(event.id, now);
      case 'set-cluster-id':
        return this.#cluster.setOnDemand(event.request, event.clusterId, now);
      case 'loop-stalled':
        return this.#stalled(event.ms, now);
      case 'inbound-drained':
        return this.#judgeAgain(now);
      default:
        return unreachable(event);
    }
  }

  #onWake(now: Instant): void {
    if (this.#stalls.until !== undefined) {
      if (now < this.#stalls.until) return;
      this.#judgeAgain(now);
    }
    if (!this.#context.isActive) return this.#inquireOn(now);
    this.#prober.sendIndirectProbes(now);
    if (this.#prober.periodEndAt <= now) this.#nextPeriod(now);
    const refusing = this.#refusals.due(now);
    if (refusing) this.#judgement.suspectUnanswered(refusing.id, refusing.since, now);
    for (const id of this.#suspicions.due(now)) this.#judgement.declareDead(id, now);
    this.#relays.due(now);
    for (const stream of this.#streams.due(now)) this.#inbound.streamLate(stream, now);
    this.#pulls.due(now);
    this.#own.refuteWhenDue(now);
    if (this.#leaving && this.#leaving.tryAt <= now) this.#sayGoodbye(this.#leaving, now);
    if (this.#news.gossipAt !== undefined && this.#news.gossipAt <= now) this.#gossip(now);
    if (this.#syncAt <= now) this.#syncWithSomebody(now);
    if (this.#contactAt <= now) this.#contactTheMissing(now);
    if ((this.#seeds.roundAt ?? Infinity) <= now) this.#nextSeedRound(now);
  }

  #nextPeriod(now: Instant): void {
    const unanswered = this.#prober.endPeriod(now);
    this.#own.periodEnded(unanswered !== undefined);
    if (unanswered) this.#judgement.suspectUnanswered(unanswered.id, unanswered.since, now);
    this.#prober.beginPeriod(now);
  }

  #probeNext(id: NodeId): void {
    this.#prober.rounds.prioritize(id);
    this.#refusals.prioritize(id);
  }

  #gossip(now: Instant): void {
    for (const id of this.#news.nextTargets(now))
      this.#writer.send(this.#roster.known(id).member.address, this.#news.take(this.#writer.room));
    for (const { to, messages } of this.#news.takeBacklog(this.#writer.room))
      this.#writer.send(this.#roster.known(to).member.address, messages);
    this.#news.planNextGossip(now);
  }

  #syncWithSomebody(now: Instant): void {
    const { options, phase, random } = this.#context;
    this.#syncAt = plusMs(now, (0.75 + random.float() / 2) * options.syncMs);
    this.#judgement.removeExpired(now);
    const [id] = phase === 'joined' && this.#sync.isDue(now) ? this.#roster.table.reachable.pick(1, random) : [];
    if (id !== undefined) this.#sync.begin(this.#roster.known(id).member.address, false, now);
  }

  /** A node that receives no datagrams would otherwise call the former process until its next regular sync. */
  #syncWithRestarted(id: NodeId, now: Instant): void {
    const member = this.member(id);
    const isIdle = this.#context.phase === 'joined' && this.#streams.count('sync') === 0;
    if (member && isIdle) this.#sync.begin(member.address, false, now);
  }

  // ── Joining and leaving ──────────────────────────────────────────────────────────────────────────────────────────

  #join({ request, seeds, knownPeers = [] }: Extract<SwimEvent, { kind: 'join' }>, now: Instant): void {
    const context = this.#context;
    if (context.phase === 'superseded')
      return context.refuse(
        request,
        'unavailable',
        `a newer process runs as ${this.#id}; start again with a higher generation`,
      );
    if (context.phase === 'leaving')
      return context.refuse(request, 'not_ready', 'the node is leaving; join once it has left');
    if (this.#joining.isUnderWay && !seeds) return context.refuse(request, 'overloaded', 'the node is joining already');
    this.#inquiry.abandon('not_ready', 'the node is joining, which ends the id conflict check');
    if (context.phase !== 'joined') this.#start(now);
    for (const address of knownPeers) this.#contacts.remember(address, false);
    // What a node learns is no news to the cluster that it enters, but it is to members that it has already.
    const isEntering = this.#roster.table.reachable.size === 0;
    this.#joining.begin(request, seeds ?? this.#seeds.forJoin(), (seed) => this.#sync.begin(seed, isEntering, now));
  }

  #inquire(request: RequestId, now: Instant): void {
    const context = this.#context;
    if (context.phase !== 'idle' && context.phase !== 'left')
      return context.refuse(request, 'not_ready', 'an id conflict can only be checked before joining or after leaving');
    if (this.#inquiry.isUnderWay)
      return context.refuse(request, 'overloaded', 'an id conflict check is in progress already');
    this.#inquiry.begin(request, this.#seeds.forJoin(), now);
  }

  #supersede(request: RequestId, generation: number, now: Instant): void {
    if (this.#context.phase !== 'idle')
      return this.#context.refuse(request, 'not_ready', 'another process can only be superseded before joining');
    this.#own.supersede(generation, now);
    this.#context.complete(request);
  }

  #inquireOn(now: Instant): void {
    for (const stream of this.#streams.due(now)) this.#inbound.streamLate(stream, now);
    this.#inquiry.endWhenDue(now);
  }

  #start(now: Instant): void {
    const {
      options: { syncMs, reconnectMs },
      random,
    } = this.#context;
    // A node that joins again needs a higher incarnation, which beats its own `left` claim.
    if (this.#context.phase === 'left') this.#own.raiseIncarnation(now);
    this.#context.phase = 'joined';
    this.#joinedAt = now;
    this.#prober.start(now);
    this.#seeds.start(now);
    this.#syncAt = plusMs(now, (0.5 + random.float()) * syncMs);
    this.#contactAt = plusMs(now, (0.5 + random.float()) * reconnectMs);
    this.#judgement.restartSuspicions(now);
    this.#own.announce(now);
  }

  #leave(request: RequestId, now: Instant): void {
    const context = this.#context;
    if (context.phase === 'leaving') return context.refuse(request, 'overloaded', 'the node is leaving already');
    if (context.phase !== 'joined') return context.emit({ kind: 'leave-finished', request, confirmed: 0 });
    context.phase = 'leaving';
    this.#prober.cancel();
    this.#own.stopRefuting();
    this.#joining.abandon('shutting_down', 'the node was told to leave');
    this.#roster.put('member-left', { ...this.#roster.self, member: { ...this.self(), state: 'left' }, since: now });
    this.#own.announce(now);
    this.#leaving = new Leaving(request, context, this.#roster, this.#writer, this.#streams, now);
    this.#sayGoodbye(this.#leaving, now);
  }

  #sayGoodbye(leaving: Leaving, now: Instant): void {
    if (leaving.isOver(now)) this.#left(leaving);
    else leaving.sayGoodbye(now);
  }

  #left({ request, confirmed }: Leaving): void {
    this.#context.emit({ kind: 'leave-finished', request, confirmed });
    this.#silence('left', 'the node has left');
  }

  #superseded(generation: number, address: Address): void {
    this.#context.emit({ kind: 'superseded', generation, address });
    this.#silence('superseded', `a newer process runs as ${this.#id}`);
  }

  /** Ends everything in progress. The view stays as it was last seen. */
  #silence(phase: 'left' | 'superseded', reason: string): void {
    this.#context.phase = phase;
    this.#leaving = undefined;
    this.#isolated = false;
    this.#prober.cancel();
    this.#own.stopRefuting();
    this.#stalls.release(this.#lastHandled);
    this.#news.clear();
    this.#relays.clear();
    this.#newcomers.clear();
    this.#pulls.clear();
    this.#judgement.clear();
    for (const conversation of this.#streams.closeAll())
      if (conversation.purpose === 'message') this.#context.refuse(conversation.request, 'shutting_down', reason);
    this.#suspicions.rest();
    this.#joining.abandon('shutting_down', reason);
  }

  // ── Recovery from isolation ──────────────────────────────────────────────────────────────────────────────────────

  #considerMove(found: Extract<SwimEvent, { kind: 'address-found' }>, now: Instant): void {
    if (this.#context.phase !== 'joined' || !this.#own.shouldMove(found)) return;
    this.#own.move(found.address, now);
    this.#seeds.self = found.address;
    this.#contacts.self = found.address;
  }

  #contactTheMissing(now: Instant): void {
    const {
      options: { reconnectMs },
      phase,
      random,
    } = this.#context;
    this.#contactAt = plusMs(now, (0.5 + random.float()) * (this.#isolated ? reconnectMs / 2 : reconnectMs));
    if (phase !== 'joined') return;
    const address = this.#contacts.choose(this.#roster.table, random);
    if (address !== undefined) this.#sync.begin(address, false, now);
  }

  #nextSeedRound(now: Instant): void {
    this.#contactSeeds(this.#seeds.nextRound(now), now);
    if (this.#context.phase === 'joined') this.#context.emit({ kind: 'resolve-seeds' });
  }

  /** However fast the seeds change, they leave streams for the probes. */
  #contactSeeds(seeds: readonly Address[], now: Instant): void {
    if (this.#context.phase !== 'joined') return;
    for (const seed of seeds) if (this.#streams.count('sync') < 2 * seedsPerJoin) this.#sync.begin(seed, false, now);
  }

  #noticeIsolation(): void {
    if (this.#context.phase !== 'joined') return;
    const alone = this.#roster.table.reachable.size === 0;
    if (alone === this.#isolated) return;
    // A node that is alone from the start, without seeds to look for, is not isolated.
    if (
      alone &&
      (this.#joining.isUnderWay || (this.#seeds.missing.length === 0 && this.#roster.table.tombstones.size === 0))
    )
      return;
    this.#isolated = alone;
    // Conclusions that this node drew while it was isolated are probably wrong. They must not be the first gossip
    // that other members receive from it, because those members would declare each other dead.
    if (alone) this.#news.keepOnly(this.#id);
    this.#context.emit({ kind: alone ? 'isolated' : 'rejoined' });
  }

  #forgetOnDemand(request: RequestId, id: NodeId, now: Instant): void {
    const record = this.#roster.get(id);
    if (!record || id === this.#id || isReachable(record.member))
      return this.#context.refuse(request, 'invalid_argument', `${id} is not a dead or left member`);
    if (record.member.state === 'dead') this.#judgement.markLeft(record, now);
    this.#context.complete(request);
  }

  // ── Event-loop delay ─────────────────────────────────────────────────────────────────────────────────────────────

  /** A long overdue wake shows that the process could not run, whatever the current event is. */
  #noticeStall(now: Instant): void {
    const due = this.nextWake();
    if (due === undefined) return;
    const lateMs = msBetween(later(due, this.#lastHandled), now);
    if (lateMs > this.#context.options.stallMs) this.#stalled(lateMs, now);
  }

  #stalled(ms: number, now: Instant): void {
    if (!this.#context.isActive) return;
    this.#context.stats.stalls++;
    this.#context.adjustHealth(stallWeight(ms, this.#context.options.timeoutMs));
    this.#stalls.stalled(ms, now);
    this.#own.stalled(ms, now);
  }

  /** The sockets are drained. The time in which this node could not receive is added to all deadlines. */
  #judgeAgain(now: Instant): void {
    const lostMs = this.#stalls.release(now);
    if (lostMs === 0) return;
    this.#suspicions.postpone(lostMs);
    this.#relays.postpone(lostMs);
    this.#streams.postpone(lostMs);
    this.#prober.extendDeadline(now);
  }
}

/** The initial view: only this node. */
function rosterOf(context: SwimContext, { address, metadata }: SwimSelf, identity: Identity): VersionedMembers {
  const roster = new VersionedMembers(context, identity.id);
  const own = metadata && metadata.length > 0 ? ownMetadata(1, metadata) : noMetadata;
  roster.table.put({
    member: { ...identity, address, state: 'alive', metadata: own },
    by: undefined,
    since: instant(0),
    agedMs: 0,
    metadataHash: metadataHash(own.bytes),
  });
  return roster;
}
