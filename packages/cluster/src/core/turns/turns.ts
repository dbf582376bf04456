import { msBetween, plusMs, type Instant, type NodeId, type Random } from '@engram/kernel';
import { beatMs } from '@engram/kernel/internal/core';
import { contentOf, resolveLeaseOptions, votersMax } from '@engram/placement/internal/core';
import type { ClusterMap, LeaseOptions, LeaseReply, Voter } from '@engram/placement';
import { caretakersOf, isKeptOutside, type Coordinator } from '../coordinator.js';
import type { MapWriter } from '../map-writer.js';
import type { NodeDirectory } from '../node-directory.js';
import type { NodeLease } from '../node-lease.js';
import type { Outbox } from '../outbox.js';
import type { Ticks } from '../rest.js';
import { LapseWatch } from './lapse-watch.js';
import { RenewalWait } from './renewal-wait.js';
import { TurnPace } from './turn-pace.js';
import {
  decodeQueue,
  queuePrefix,
  QueueValues,
  withDeposed,
  type Claim,
  type Deposed,
  type TurnQueue,
} from './turn-queue.js';

/** How much longer each further node waits before it removes the claims of a failed one. Changes at once would collide. */
const staggerMs = 600;
const lookAgainMs = 10;
/** How long a claim or a release lets this node's other changes of the map go first. On a slow link, those may not end for a minute. */
const yieldsMs = 2_000;

interface TurnsPorts {
  readonly id: NodeId;
  readonly coordinator: Pick<Coordinator, 'askLease' | 'lastUntil' | 'withoutLeaseForMs'>;
  readonly lease: Pick<NodeLease, 'isHeld' | 'haveExpired' | 'expiresAt'>;
  readonly neighbours: Pick<NodeDirectory, 'isLost' | 'isSuspect' | 'generationOf' | 'isInRoster'>;
  readonly writer: Pick<MapWriter, 'isReady' | 'change'>;
  readonly outbox: Outbox;
  readonly ticks: Pick<Ticks, 'dueAt' | 'next'>;
  /** Whether replication has lost its connection to the node. */
  hasLost(node: NodeId): boolean;
}

/**
 * Gives each name to one node at a time. Nodes queue for it in the map, and the first one has its turn while it holds
 * its lease, the same lease that a primary needs. So a turn costs no messages while it lasts.
 *
 * A node that has finished removes its own claim, and the next one begins at once. The claim of a failed node is removed
 * by another, which records it as deposed: nobody begins until its lease has certainly expired.
 *
 * A turn with a lease of its own outlasts that of its node. Another node does not remove such a claim, but challenges it.
 * The holder extends its turn only under maps without a challenge, so the claim may be removed `leaseMs` after the node's
 * leases under those maps have expired. A holder that comes back in time removes the challenge.
 */
export class Turns {
  readonly #ports: TurnsPorts;
  readonly #run: string;
  readonly #longestLeaseMs: number;
  readonly #stretch: number;
  readonly #lapses: LapseWatch;
  readonly #pace = new TurnPace();
  readonly #renewals: RenewalWait;
  #generation = 0;
  #map: ClusterMap | undefined;
  #queues: ReadonlyMap<string, { readonly text: string; readonly queue: TurnQueue | undefined }> = new Map();
  /** When this node learned of each deposition and challenge that the map still has, by its version. */
  #deposedAt: ReadonlyMap<number, Instant> = new Map();
  /** Since when the node of a challenged claim has certainly had no lease under an earlier map, by name. */
  readonly #unrenewed = new Map<string, { readonly challenged: number; readonly since: Instant }>();
  /** The wanted names, each with the lease that its next call asks for. */
  readonly #wanted = new Map<string, number>();
  /** The turns in force that have a lease of their own, and when it ends. */
  readonly #leases = new Map<string, { readonly leaseMs: number; until: Instant }>();
  /** Wanted names that found no room in the last proposal. */
  readonly #leftOut = new Set<string>();
  /** Wanted names whose queue this node heads with an unused claim. */
  readonly #due = new Set<string>();
  /** The tokens of the turns in force. */
  readonly #current = new Map<string, number>();
  /** Claims that have had their turn, or are being withdrawn, and are still in the map. One stays there until its work has finished. */
  readonly #used = new Map<string, { readonly token: number; isFinished: boolean }>();
  #hasReportedFull = false;
  /** Since when a claim or a release may be waiting for a change of the map. */
  #waitsSince: Instant | undefined;

  constructor(random: Random, lease: LeaseOptions, ports: TurnsPorts) {
    const { durationMs, stretch } = resolveLeaseOptions(lease);
    this.#ports = ports;
    this.#run = random.below(36 ** 6).toString(36);
    this.#longestLeaseMs = durationMs * stretch;
    this.#stretch = stretch;
    this.#renewals = new RenewalWait({
      id: ports.id,
      isFailing: (node, now) => this.#isFailing(node, now),
      lastUntil: (node) => ports.coordinator.lastUntil(node),
    });
    this.#lapses = new LapseWatch({
      coordinator: ports.coordinator,
      voters: () => this.#map?.voters ?? [],
      doubts: (node, now) => this.#doubts(node, now),
    });
  }

  get nextWake(): Instant | undefined {
    let next = this.#lapses.nextWake;
    for (const { until } of this.#leases.values()) if (next === undefined || until < next) next = until;
    return next;
  }

  /** Whether a claim of this process is in the map. */
  get hasClaims(): boolean {
    return [...this.#queues.values()].some(({ queue }) => queue?.claims.some((claim) => this.#isMine(claim)));
  }

  has(name: string, token: number, now: Instant): boolean {
    return this.#current.get(name) === token && this.#isCovered(name, now);
  }

  /** The first in line, unless that is a finished turn of this process. */
  leaderOf(name: string): { readonly node: NodeId; readonly token: number } | undefined {
    const used = this.#used.get(name);
    const claim = this.#queues.get(name)?.queue?.claims.find(({ token }) => !used?.isFinished || token !== used.token);
    return claim && { node: claim.node, token: claim.token };
  }

  /** Whether this process has tried to queue for the name, and another one is ahead. */
  isBehind(name: string): boolean {
    const [head, ...others] = this.#queues.get(name)?.queue?.claims ?? [];
    if (head === undefined || this.#isMine(head)) return false;
    return this.#leftOut.has(name) || others.some((claim) => this.#isMine(claim) && this.#isNeeded(name, claim));
  }

  /** The machine was suspended for an unknown time, so no lease counts any more. */
  slept(): void {
    this.#leases.clear();
  }

  want(name: string, isWanted: boolean, generation: number, now: Instant, leaseMs = 0): void {
    this.#generation = generation;
    this.#waitsSince ??= now;
    if (isWanted) this.#wanted.set(name, leaseMs);
    else this.#wanted.delete(name);
    this.#leftOut.delete(name);
    this.#updateDue(name);
    this.#changeSoon(now);
  }

  finished(name: string, token: number, now: Instant): void {
    const used = this.#used.get(name);
    if (used?.token !== token) return;
    used.isFinished = true;
    this.#waitsSince ??= now;
    this.#current.delete(name);
    this.#leases.delete(name);
    this.#pace.released(now);
    this.#changeSoon(now);
  }

  /**
   * Must be called before a lease is requested under this map: the request tells the voters that lost turns have ended.
   * Returns whether queues have changed in a way that makes nobody wait for such a request.
   */
  mapChanged(map: ClusterMap, now: Instant): boolean {
    const before = this.#queues;
    if (this.#isVoter(map)) this.#renewals.mapChanged(map, this.#map, now);
    this.#map = map;
    this.#queues = new Map(
      Object.entries(map.values ?? {}).flatMap(([key, text]) => {
        if (!key.startsWith(queuePrefix)) return [];
        const name = key.slice(queuePrefix.length);
        const known = before.get(name);
        return [[name, known?.text === text ? known : { text, queue: decodeQueue(text) }]];
      }),
    );
    this.#deposedAt = new Map(
      [...this.#queues.values()].flatMap(({ queue }) =>
        [queue?.deposed?.since, queue?.claims[0]?.challenged].flatMap((since) =>
          since === undefined ? [] : [[since, this.#deposedAt.get(since) ?? now] as const],
        ),
      ),
    );
    for (const [name, { challenged }] of this.#unrenewed)
      if (this.#headOf(name)?.challenged !== challenged) this.#unrenewed.delete(name);
    // A renewal under this map tells the voters that the earlier leases of this node have ended.
    for (const [name, lease] of this.#leases) {
      const latest = plusMs(now, lease.leaseMs);
      if (this.#headOf(name)?.challenged !== undefined && latest < lease.until) lease.until = latest;
    }
    for (const [name, { token }] of this.#used) {
      if (this.#headOf(name)?.token === token) continue;
      this.#end(name);
      this.#used.delete(name);
    }
    for (const name of this.#wanted.keys()) this.#updateDue(name);
    this.#lapses.watch(this.#nodesToWatch(map), now);
    if (this.#wanted.size > 0 || this.hasClaims) this.#changeSoon(now);
    if (this.#deposedAt.size > 0) return false;
    return before.size !== this.#queues.size || [...before].some(([name, each]) => this.#queues.get(name) !== each);
  }

  leaseAnswered(from: Voter, reply: LeaseReply, now: Instant): void {
    if (this.#lapses.answered(from, reply, now)) this.#ports.ticks.dueAt(now);
  }

  wake(now: Instant): void {
    this.#lapses.wake(now);
  }

  /** Begins and ends turns. Called after every event. */
  review(now: Instant): void {
    if (this.#current.size + this.#due.size === 0) return;
    if (!this.#ports.lease.isHeld(now)) {
      for (const name of this.#current.keys()) if (!this.#isCovered(name, now)) this.#end(name);
      return;
    }
    for (const [name, lease] of this.#leases) {
      if (this.#headOf(name)?.challenged === undefined) lease.until = this.#leaseEnd(lease.leaseMs, now);
      else if (lease.until <= now) this.#end(name);
    }
    for (const name of this.#due) {
      const { claims, deposed } = this.#queues.get(name)?.queue as TurnQueue;
      if (deposed && !this.haveStopped(deposed, now)) continue;
      const { token, leaseMs, challenged } = claims[0] as Claim;
      if (challenged !== undefined) continue;
      if (leaseMs !== undefined) this.#leases.set(name, { leaseMs, until: this.#leaseEnd(leaseMs, now) });
      this.#due.delete(name);
      this.#used.set(name, { token, isFinished: false });
      this.#current.set(name, token);
      this.#ports.outbox.push({ kind: 'turn-began', name, token });
    }
  }

  #isCovered(name: string, now: Instant): boolean {
    const own = this.#leases.get(name);
    return own ? now < own.until : this.#ports.lease.isHeld(now);
  }

  #leaseEnd(leaseMs: number, now: Instant): Instant {
    return plusMs(this.#ports.lease.expiresAt ?? now, leaseMs);
  }

  isOverdue(now: Instant): boolean {
    return msBetween(this.#waitsSince ?? now, now) >= yieldsMs;
  }

  /** Proposes everything that this node has to change in the queues, as one change of the map. Needs a lease. */
  propose(map: ClusterMap, now: Instant): void {
    const { writer, neighbours } = this.#ports;
    const isIdle = this.#queues.size + this.#wanted.size === 0;
    if (isIdle) this.#waitsSince = undefined;
    if (isIdle || !neighbours.isInRoster || !writer.isReady(now)) return;
    if (now < this.#pace.earliest(now)) return this.#changeSoon(now);
    if (this.awaitsRenewals(now)) return;
    const values = this.#nextValues(map, now);
    if (!values.isChanged) {
      this.#waitsSince = undefined;
      return;
    }
    const { values: _, ...content } = contentOf(map);
    const record = values.toRecord();
    writer.change(record ? { ...content, values: record } : content, undefined, now, (outcome, at) => {
      if (outcome.kind !== 'completed') return this.#pace.collided();
      this.#waitsSince = at;
      this.#pauseAfter(map, msBetween(now, at), at);
    });
  }

  /** Whether changes of values must wait for a lagging node. If so, the next tick comes soon. */
  awaitsRenewals(now: Instant): boolean {
    if (!this.#renewals.isWaiting(now)) return false;
    this.#changeSoon(plusMs(now, lookAgainMs));
    return true;
  }

  /** Whether the deposed nodes can no longer be at work. Not private, so that tests can plant a bug. */
  haveStopped(deposed: Deposed, now: Instant): boolean {
    if (msBetween(this.#deposedAt.get(deposed.since) ?? now, now) >= this.#longestLeaseMs) return true;
    // The voters know one lease for each node id, so they cannot vouch for an earlier process with the id of this one.
    const { nodes } = deposed;
    return nodes.length > 0 && !nodes.includes(this.#ports.id) && this.#ports.lease.haveExpired(deposed, now);
  }

  #nextValues(map: ClusterMap, now: Instant): QueueValues {
    const { id, outbox } = this.#ports;
    const version = map.version + 1;
    const values = new QueueValues(map.values);
    const tidies = this.#tidies(map, now);
    const queues = new Map<string, TurnQueue | undefined>();
    for (const [name, { queue }] of this.#queues) {
      const next = queue && this.#withoutEnded(name, queue, version, tidies, now);
      queues.set(name, next);
      if (next && next !== queue) values.put(name, next);
    }
    const claim = { token: version, node: id, generation: this.#generation, run: this.#run };
    this.#leftOut.clear();
    for (const name of this.#wanted.keys()) {
      const queue = queues.has(name) ? queues.get(name) : { claims: [] };
      if (queue === undefined || queue.claims.some((each) => this.#isMine(each))) continue;
      if (!values.grow(name, { ...queue, claims: [...queue.claims, { ...claim, leaseMs: this.#leaseFor(name) }] }))
        this.#leftOut.add(name);
    }
    const leftOut = this.#leftOut.size;
    if (leftOut > 0 && !this.#hasReportedFull)
      outbox.report('warn', 'calls of lead or lock wait for room in the cluster map', { names: leftOut });
    this.#hasReportedFull = leftOut > 0 || (this.#hasReportedFull && this.#wanted.size > 0);
    return values;
  }

  /** The queue without the claims that this node may remove. The same object if there is nothing to change. */
  #withoutEnded(name: string, queue: TurnQueue, version: number, tidies: boolean, now: Instant): TurnQueue {
    const isInvolved = tidies || this.#wanted.has(name);
    const [head] = queue.claims;
    const claims = queue.claims.flatMap((claim) => {
      if (this.#isMine(claim)) return this.#ownNext(name, claim) ?? [];
      if (claim.challenged !== undefined) return isInvolved && this.#hasExpired(name, claim, now) ? [] : claim;
      const hasFailed =
        claim.node === this.#ports.id ||
        this.#lapses.hasLapsed(claim.node, now) ||
        (isInvolved && this.#hasRestarted(claim));
      if (!hasFailed) return claim;
      return claim === head && claim.leaseMs !== undefined ? { ...claim, challenged: version } : [];
    });
    const isUnchanged = claims.length === queue.claims.length && claims[0] === head;
    if (isUnchanged && !(tidies && claims.length === 0)) return queue;
    const earlier = queue.deposed && !this.haveStopped(queue.deposed, now) ? queue.deposed : undefined;
    if (head === undefined || head === claims[0] || this.#isMine(head) || head.leaseMs !== undefined)
      return { claims, deposed: earlier };
    const isReplaced = head.node === this.#ports.id || this.#hasRestarted(head);
    return { claims, deposed: withDeposed(earlier, isReplaced ? undefined : head.node, version) };
  }

  /** What becomes of a claim of this process. It stops relying on what it gives up, because the change may be chosen unseen. */
  #ownNext(name: string, claim: Claim): Claim | undefined {
    if (!this.#isNeeded(name, claim)) {
      this.#used.set(name, { token: claim.token, isFinished: true });
      this.#due.delete(name);
      return undefined;
    }
    if (claim.leaseMs === undefined) return claim;
    return claim.challenged === undefined && (this.#leases.has(name) || !this.#current.has(name))
      ? claim
      : { ...claim, generation: this.#generation, challenged: undefined, leaseMs: this.#leaseKept(name, claim) };
  }

  /** A turn in force that has given up its lease never gets it back. */
  #leaseKept(name: string, { leaseMs }: Claim): number | undefined {
    return this.#current.has(name) && !this.#leases.has(name) ? undefined : leaseMs;
  }

  /** Whether the holder of a challenged claim can no longer be at work. */
  #hasExpired(name: string, claim: Claim, now: Instant): boolean {
    const { node, leaseMs = 0, challenged = 0 } = claim;
    const known = this.#unrenewed.get(name);
    if (!known && !this.haveStopped({ since: challenged, nodes: this.#hasRestarted(claim) ? [] : [node] }, now))
      return false;
    const since = known?.since ?? now;
    this.#unrenewed.set(name, { challenged, since });
    return msBetween(since, now) >= leaseMs * this.#stretch;
  }

  /** The lease of a new claim. */
  #leaseFor(name: string): number | undefined {
    return this.#wanted.get(name) || undefined;
  }

  /** An unused claim with another lease than the next call asks for is replaced. */
  #isNeeded(name: string, { token, leaseMs }: Claim): boolean {
    const used = this.#used.get(name);
    return used?.token === token ? !used.isFinished : this.#wanted.has(name) && leaseMs === this.#leaseFor(name);
  }

  #isMine({ node, run }: Claim): boolean {
    return node === this.#ports.id && run === this.#run;
  }

  /** A node that has come back at once holds a lease, so the claims of its earlier process do not lapse. */
  #hasRestarted({ node, generation }: Claim): boolean {
    return (this.#ports.neighbours.generationOf(node) ?? 0) > generation;
  }

  #headOf(name: string): Claim | undefined {
    return this.#queues.get(name)?.queue?.claims[0];
  }

  #updateDue(name: string): void {
    const head = this.#headOf(name);
    if (head && this.#isMine(head) && !this.#used.has(name) && this.#isNeeded(name, head)) this.#due.add(name);
    else this.#due.delete(name);
  }

  #end(name: string): void {
    const token = this.#current.get(name);
    if (token === undefined) return;
    this.#current.delete(name);
    this.#leases.delete(name);
    this.#ports.outbox.push({ kind: 'turn-ended', name, token });
  }

  #changeSoon(now: Instant): void {
    // Not within this event, so that the calls that a program makes together share one change.
    const at = this.#pace.earliest(plusMs(now, 0.001));
    if (at < this.#ports.ticks.next) this.#ports.ticks.dueAt(at);
  }

  #pauseAfter(map: ClusterMap, tookMs: number, now: Instant): void {
    const primaries = new Set(map.table.map(({ primary }) => primary));
    const isFailoverNear = [...primaries].some((node) => node !== this.#ports.id && this.#isFailing(node, now));
    const claimants = new Set(
      [...this.#queues.values()].flatMap(({ queue }) => queue?.claims.map(({ node }) => node) ?? []),
    );
    const rivals = Math.min(map.roster.length - 1, Math.max(1, claimants.size));
    this.#pace.changed(tookMs, { rivals, isVoter: this.#isVoter(map), isFailoverNear }, now);
  }

  #isVoter(map: ClusterMap): boolean {
    return !isKeptOutside(map) && map.voters.some(({ id }) => id === this.#ports.id);
  }

  /** Whether this node is the one that removes what nobody waits for. */
  #tidies(map: ClusterMap, now: Instant): boolean {
    const { id } = this.#ports;
    return caretakersOf(map).find((node) => node === id || !this.#doubts(node, now)) === id;
  }

  /** The next in line watches a node most closely. Caretakers watch all, so that no claim outlives its node. */
  #nodesToWatch(map: ClusterMap): ReadonlyMap<NodeId, number> {
    const { id } = this.#ports;
    const watched = new Map<NodeId, number>();
    const place = caretakersOf(map).slice(0, votersMax).indexOf(id);
    for (const { queue } of this.#queues.values()) {
      const claims = queue?.claims ?? [];
      const mine = claims.findIndex((claim) => this.#isMine(claim));
      for (const [at, { node }] of claims.entries()) {
        const steps = Math.min(at < mine ? mine - at - 1 : Infinity, place < 0 ? Infinity : place + 1);
        if (node !== id && steps * staggerMs < (watched.get(node) ?? Infinity)) watched.set(node, steps * staggerMs);
      }
    }
    return watched;
  }

  #doubts(node: NodeId, now: Instant): boolean {
    return this.#isFailing(node, now) || this.#isOverdue(node, now);
  }

  #isFailing(node: NodeId, now: Instant): boolean {
    const { neighbours } = this.#ports;
    return neighbours.isSuspect(node) || neighbours.isLost(node, now) || this.#ports.hasLost(node);
  }

  #isOverdue(node: NodeId, now: Instant): boolean {
    const { id, coordinator } = this.#ports;
    const map = this.#map as ClusterMap;
    if (!isKeptOutside(map) && !map.voters.some((voter) => voter.id === id)) return false;
    // A lease with less than a beat left has missed a renewal.
    const until = coordinator.lastUntil(node);
    const hasMissedRenewal = until !== undefined && msBetween(now, until) < beatMs;
    return hasMissedRenewal || coordinator.withoutLeaseForMs(node, now) > 0;
  }
}
