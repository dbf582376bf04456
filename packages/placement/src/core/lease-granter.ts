import { msBetween, plusMs, unreachable, type Core, type Instant, type NodeId, type Wake } from '@engram/kernel';
import { checkOptions } from '@engram/kernel/internal/core';
import { LateRenewals } from './late-renewals.js';
import {
  resolveLeaseOptions,
  type LeaseOptions,
  type LeaseReply,
  type LeaseRequest,
  type ResolvedLeaseOptions,
} from './lease-messages.js';

/** Events of a lease granter. */
export type LeaseGranterEvent =
  | { readonly kind: 'request-received'; readonly from: NodeId; readonly request: LeaseRequest }
  /**
   * The acceptor of this node has accepted that version of the map. It can be lower than the one before, which then was
   * never chosen. Dispatch this event before the reply of the acceptor is sent.
   */
  | {
      readonly kind: 'map-accepted';
      readonly mapEpoch: number;
      /** Whether it follows the last chosen map, and makes nobody wait for the leases under that one. @internal */
      readonly keepsLeases?: boolean;
      /** The version on the disk, if this one is still being written. @internal */
      readonly storedEpoch?: number;
    }
  /** That version of the map is known to be chosen. */
  | {
      readonly kind: 'map-chosen';
      readonly mapEpoch: number;
      /** As in `map-accepted`. @internal */
      readonly keepsLeases?: boolean;
    };

/** Effects of a lease granter. */
export type LeaseGranterEffect = { readonly kind: 'send'; readonly to: NodeId; readonly reply: LeaseReply };

/** Initial state of a lease granter. */
export interface LeaseGranterStart {
  readonly now: Instant;
  /** The map version that the acceptor on this disk accepted last; 0 if there is none. */
  readonly mapEpoch: number;
  /** True only if no lease was ever granted from this disk. */
  readonly fresh: boolean;
}

interface Grant {
  readonly runsOutAt: Instant;
  readonly mapEpoch: number;
  /** How long the holder had no lease when it asked, because too few other voters granted it. */
  readonly unheldMs: number;
  /** The first of the grants in a row that have given the holder no lease. Undefined if it had one when it asked. */
  readonly uselessSince: Instant | undefined;
}

/** A grant does not keep a primary in office that has had no lease for this long. */
const unheldMsMax = 4_000;

/** Maximum number of valid leases; further requests are refused. A roster has no more nodes. */
const grantsMax = 1_000;

/**
 * The voter side of the leases (Gray and Cheriton, "Leases", 1989, in the majority form). The granter counts each
 * lease from its reply, on its own clock, and extends it by the possible deviation of the clocks. The holder counts
 * from before its request. When the granter reports a lease as expired, the holder has therefore already stopped
 * using it.
 *
 * The granter stores nothing on disk. After a start it does not know its earlier grants, and reports this for as long
 * as one of them could be valid. It grants no lease under an older map than its acceptor has accepted, unless it is told
 * that the maps since then depose nobody. Once a map that deposes a node is chosen, no majority of voters can therefore
 * grant leases under an older one. A grant rules out such leases from this voter only if its disk has that version too,
 * because a restart forgets everything else. So the acceptor must not go back behind that version while the word matters.
 */
export class LeaseGranter implements Core<LeaseGranterEvent, LeaseGranterEffect> {
  readonly #options: ResolvedLeaseOptions;
  readonly #grants = new Map<NodeId, Grant>();
  /** Nodes whose last request was for no time, whatever map they know. */
  readonly #declining = new Set<NodeId>();
  readonly #safeToGrantFrom: Instant;
  readonly #startEpoch: number;
  readonly #late: LateRenewals;
  #accepted: number;
  #stored: number;
  #chosen = 0;

  constructor(start: LeaseGranterStart, options: LeaseOptions = {}) {
    checkOptions('the start of a LeaseGranter', start, { now: true, mapEpoch: true, fresh: true });
    this.#options = resolveLeaseOptions(options);
    this.#accepted = start.mapEpoch;
    this.#stored = start.mapEpoch;
    this.#startEpoch = start.mapEpoch;
    this.#late = new LateRenewals(this.#options.durationMs);
    this.#late.accepted(start.mapEpoch, false);
    this.#safeToGrantFrom = start.fresh ? start.now : plusMs(start.now, this.#lastsMs);
  }

  handle(event: LeaseGranterEvent | Wake, now: Instant): readonly LeaseGranterEffect[] {
    switch (event.kind) {
      case 'request-received':
        return this.#replies(event.from, event.request, now).map((reply) => ({ kind: 'send', to: event.from, reply }));
      case 'map-accepted':
        this.#accepted = event.mapEpoch;
        this.#stored = Math.min(event.storedEpoch ?? Infinity, event.mapEpoch);
        this.#late.accepted(event.mapEpoch, event.keepsLeases === true);
        return [];
      case 'map-chosen':
        this.#chosen = Math.max(this.#chosen, event.mapEpoch);
        this.#late.chosen(event.mapEpoch, event.keepsLeases === true, now);
        return [];
      case 'wake':
        return [];
      default:
        return unreachable(event);
    }
  }

  nextWake(): undefined {
    return undefined;
  }

  /** Returns how long the lease of a node from this voter may still be valid; 0 if it has certainly expired. */
  runsOutInMs(node: NodeId, now: Instant): number {
    return Math.max(this.#unknownForMs(now), msLeft(this.#grants.get(node)?.runsOutAt, now));
  }

  /**
   * The lowest version that the acceptor may accept. A successor may rely on a grant under this one, and an earlier process may
   * have given that word for the version on its disk. One lease later, no majority is left for an older map. @internal
   */
  lowestAcceptable(now: Instant): number {
    return Math.max(this.#late.highestGranted, now < this.#safeToGrantFrom ? this.#startEpoch : 0);
  }

  /** Returns when the last lease of a node expires or expired; undefined if this voter has granted it none. */
  lastUntil(node: NodeId): Instant | undefined {
    return this.#grants.get(node)?.runsOutAt;
  }

  /** Returns whether a node wants no lease, and so must not be primary. */
  declines(node: NodeId): boolean {
    return this.#declining.has(node);
  }

  /**
   * Returns how long a node has had no lease from this voter, at most since the voter started. A grant does not count
   * while the node says that it holds no lease, as when the replies do not reach it.
   */
  withoutLeaseForMs(node: NodeId, now: Instant): number {
    const grant = this.#grants.get(node);
    const since = grant?.uselessSince ?? grant?.runsOutAt ?? this.#safeToGrantFrom;
    return Math.max(0, msBetween(since > this.#safeToGrantFrom ? since : this.#safeToGrantFrom, now));
  }

  /**
   * The version under which leases are granted. An accepted version must not count any longer than the acceptor keeps
   * it: nobody could ever hold a lease under a change that was given up. A holder asks only under a chosen version, and
   * relies on this voter not to go back behind it.
   */
  get #mapEpoch(): number {
    return Math.max(this.#accepted, this.#chosen, this.#late.highestGranted);
  }

  /**
   * How long others must not replace a primary on account of this voter. A primary that only a minority of the voters can
   * reach renews its useless lease for ever. Its successor still waits until every such lease has expired.
   */
  #keepsInOfficeMs(node: NodeId, now: Instant): number {
    return (this.#grants.get(node)?.unheldMs ?? 0) > unheldMsMax
      ? this.#unknownForMs(now)
      : this.runsOutInMs(node, now);
  }

  get #lastsMs(): number {
    return this.#options.durationMs * this.#options.stretch;
  }

  /** A grant under a replaced map is followed by the refusal that tells the holder of the newest one. */
  #replies(from: NodeId, request: LeaseRequest, now: Instant): readonly LeaseReply[] {
    const reply = this.#reply(from, request, now);
    if (reply.kind !== 'granted' || reply.mapEpoch === this.#mapEpoch) return [reply];
    return [reply, { kind: 'withheld', attempt: request.attempt, mapEpoch: this.#mapEpoch }];
  }

  #reply(from: NodeId, request: LeaseRequest, now: Instant): LeaseReply {
    const { attempt } = request;
    if (request.kind === 'inquire')
      return { kind: 'state', attempt, node: request.node, runsOutInMs: this.#keepsInOfficeMs(request.node, now) };
    const declines = request.forMs === 0;
    if (!declines) this.#declining.delete(from);
    else if (this.#declining.size < grantsMax) this.#declining.add(from);
    this.#late.asked(from, attempt, this.#mapEpoch);
    // A map version that this node does not know may be invalid. If the granter adopted it, no node would get a lease
    // any more.
    if (request.mapEpoch !== this.#mapEpoch && !this.#late.allows(from, request.mapEpoch, now))
      return { kind: 'withheld', attempt, mapEpoch: this.#mapEpoch };
    if (!this.#hasRoomFor(from, now)) return { kind: 'withheld', attempt, mapEpoch: this.#mapEpoch };
    const { durationMs, stretch } = this.#options;
    const asked = plusMs(now, Math.min(request.forMs ?? durationMs, durationMs) * stretch);
    const last = this.#grants.get(from);
    const before = last?.runsOutAt ?? asked;
    // A shorter lease must not end an earlier, longer one. If this reply is lost, the holder continues to rely on the
    // earlier lease. A request for no time is no lease, so the node counts as one without a lease from `before` on.
    const { mapEpoch, unheldMs = 0 } = request;
    const runsOutAt = declines || before > asked ? before : asked;
    const uselessSince = unheldMs > 0 ? (last?.uselessSince ?? now) : undefined;
    this.#grants.set(from, { runsOutAt, mapEpoch, unheldMs, uselessSince });
    this.#late.granted(mapEpoch);
    const others: { node: NodeId; runsOutInMs: number }[] = [];
    for (const [node, grant] of this.#grants) {
      if (node !== from && grant.mapEpoch < request.mapEpoch && grant.runsOutAt > now)
        others.push({ node, runsOutInMs: msLeft(grant.runsOutAt, now) });
    }
    const unknownForMs = mapEpoch > this.#stored ? this.#lastsMs : this.#unknownForMs(now);
    return { kind: 'granted', attempt, mapEpoch, others, unknownForMs };
  }

  #unknownForMs(now: Instant): number {
    return msLeft(this.#safeToGrantFrom, now);
  }

  #hasRoomFor(node: NodeId, now: Instant): boolean {
    if (this.#grants.size < grantsMax || this.#grants.has(node)) return true;
    for (const [other, { runsOutAt }] of this.#grants) if (runsOutAt <= now) this.#grants.delete(other);
    return this.#grants.size < grantsMax;
  }
}

function msLeft(until: Instant | undefined, now: Instant): number {
  return until === undefined ? 0 : Math.max(0, msBetween(now, until));
}
