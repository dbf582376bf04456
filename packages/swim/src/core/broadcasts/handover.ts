import type { Instant } from '@engram/kernel';
import type { BroadcastLog } from './broadcast-log.js';
import type { Link } from './link.js';

/**
 * Decides when a node that leaves may take its logs with it: when all links have them, or when one successor has. A
 * successor is a member that confirms all logs while it is not leaving itself. It repairs the others, and hands the logs
 * over at its own leave. So a silent member delays a leave only while there is no successor.
 */
export class Handover {
  /** Where the logs ended when this node began to leave. */
  readonly ends: ReadonlyMap<BroadcastLog, number>;
  readonly #own: BroadcastLog;
  readonly #asked = new Set<Link>();
  readonly #unfit = new Set<Link>();
  /** Links that lacked nothing when they were asked, with the end of this node's own log at that time. */
  readonly #served = new Map<Link, number>();
  #seekAt: Instant | undefined;
  /** How far a successor has confirmed this node's own log. */
  #succeededEnd: number | undefined;

  constructor(own: BroadcastLog, logs: Iterable<BroadcastLog>, seekAt: Instant) {
    this.#own = own;
    this.ends = new Map([own, ...logs].map((log) => [log, log.end]));
    this.#seekAt = seekAt;
  }

  /** When the search for a successor begins. Undefined once it has. */
  get seekAt(): Instant | undefined {
    return this.#seekAt;
  }

  /** Returns the branches that must now be asked about all logs. They have been offered the own log up to `offeredEnd`. */
  takeCandidates(branches: readonly Link[], offeredEnd: number, now: Instant): Link[] {
    if (this.#seekAt !== undefined && now < this.#seekAt) return [];
    this.#seekAt = undefined;
    const candidates = branches.filter((link) => !link.peer.earlier && !this.#asked.has(link));
    for (const link of candidates) {
      this.#asked.add(link);
      if (this.#isServed(link)) this.#served.set(link, offeredEnd);
    }
    return candidates;
  }

  /** The peer lacks entries that this node cannot send. */
  exclude(link: Link): void {
    this.#unfit.add(link);
  }

  /** The peer has responded that it stays, and has been offered all of this node's own log. */
  stays(link: Link): void {
    const isCandidate = this.#asked.has(link) && !this.#unfit.has(link) && link.carries(this.#own);
    if (isCandidate && this.#hasAll(link)) this.#succeededEnd = this.#own.end;
  }

  isComplete(links: readonly Link[]): boolean {
    const hasSuccessor = this.#succeededEnd === this.#own.end;
    // No member repairs one of an earlier release.
    const awaited = hasSuccessor ? links.filter(({ peer }) => peer.earlier) : links;
    return awaited.every((link) => this.#served.get(link) === this.#own.end || this.#isServed(link));
  }

  /** Of other senders' logs, a failing link is left to the other members. */
  #isServed(link: Link): boolean {
    return link.isFailing ? !link.debts.has(this.#own) : this.#hasAll(link);
  }

  #hasAll({ debts }: Link): boolean {
    if (debts.has(this.#own)) return false;
    return [...debts].every(([log, { next, goal }]) => next < goal && next >= (this.ends.get(log) ?? 0));
  }
}
