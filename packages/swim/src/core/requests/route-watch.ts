import { plusMs, type Instant, type NodeId } from '@engram/kernel';
import { backoffMs, earliest } from '@engram/kernel/internal/timing';
import { isReachable } from '../membership/claims.js';
import { Deadlines } from '../deadlines.js';
import type { Member } from '../membership/member.js';
import { ProbeOrder } from '../membership/probe-order.js';
import type { CallContext } from './call-context.js';
import type { Dialer, Search } from './dialer.js';

/** A member to which the latest search found no route. */
interface Lost {
  /** As it was at the first failure. */
  readonly member: Member;
  /** It has answered a probe or raised its incarnation since then, so it has not simply crashed. */
  isRunning: boolean;
  isLeftOut: boolean;
  failures: number;
  /** From then on, a failed search leaves it out without a sign of life. Undefined until a check has failed. */
  overdueAt?: Instant;
}

/** Checks that run at the same time. A node whose own TCP is blocked has lost every member. */
const checksMax = 16;
/** A sound node confirms a crash within so many probe periods. One that receives no packets takes several times as long. */
const overduePeriods = 15;

/**
 * Finds the members that run, but that no route reaches. A crashed member is left to the failure detector, so a member is
 * left out only after a failed search, a sign of life, and another failed search, or once the detector is overdue. Any route
 * takes it back.
 *
 * Calls supply most searches. A lost member is searched until it is found or gone, and the others are checked in turn, so
 * that an idle cluster notices too.
 */
export class RouteWatch {
  readonly #context: CallContext;
  readonly #dialer: Dialer;
  readonly #isConnectedDirectly: (name: NodeId) => boolean;
  readonly #order: ProbeOrder;
  readonly #lost = new Map<NodeId, Lost>();
  readonly #retries = new Deadlines<NodeId>();
  /** Members that wait until `checksMax` allows their check. */
  readonly #due = new Set<NodeId>();
  readonly #checks = new Map<NodeId, Search>();
  #turnAt: Instant | undefined;

  constructor(context: CallContext, dialer: Dialer, isConnectedDirectly: (name: NodeId) => boolean) {
    this.#context = context;
    this.#dialer = dialer;
    this.#isConnectedDirectly = isConnectedDirectly;
    this.#order = new ProbeOrder(context.random.fork('checks'));
  }

  get nextDeadline(): Instant | undefined {
    return earliest(this.#turnAt, this.#retries.next);
  }

  memberChanged(member: Member, now: Instant): void {
    const lost = this.#lost.get(member.id);
    if (lost) this.#lostMemberChanged(lost, member);
    else if (!isReachable(member)) this.#pause(member.id);
    if (isReachable(member)) this.#order.add(member.id);
    else this.#order.remove(member.id);
    this.resume(now);
  }

  /** Starts the checks in turn, unless they run already. */
  resume(now: Instant): void {
    if (this.#context.watchesRoutes && this.#turnAt === undefined) this.#planTurn(now);
  }

  /** The member has shown that it runs. */
  answered(name: NodeId): void {
    const lost = this.#lost.get(name);
    if (!lost || lost.isRunning) return;
    lost.isRunning = true;
    // A check that began before this sign of life proves nothing.
    this.#cancelCheck(name);
    this.#due.add(name);
  }

  found({ id, generation }: Member): void {
    const lost = this.#lost.get(id);
    if (lost?.member.generation !== generation) return;
    this.#forget(id);
    if (lost.isLeftOut) this.#context.emit({ kind: 'route-changed', name: id, hasRoute: true });
  }

  /** A call or a check has found no route. */
  missed({ id, generation }: Member): void {
    const member = this.#context.membership.member(id);
    if (this.#lost.has(id) || member?.generation !== generation || !isReachable(member)) return;
    if (id === this.#context.membership.self().id) return;
    this.#lost.set(id, { member, isRunning: false, isLeftOut: false, failures: 0 });
    this.#due.add(id);
    if (this.#context.watchesRoutes) this.#context.emit({ kind: 'probe-wanted', name: id });
  }

  wake(now: Instant): void {
    for (const name of this.#retries.due(now)) this.#due.add(name);
    if (this.#turnAt === undefined || this.#turnAt > now) return;
    this.#planTurn(now);
    this.#checkNext();
  }

  /** Starts the checks that are due. Must be called after every event. */
  check(now: Instant): void {
    const { membership } = this.#context;
    for (const name of this.#due) {
      if (this.#checks.size >= checksMax || membership.phase !== 'joined') return;
      this.#due.delete(name);
      const member = membership.member(name);
      if (member && isReachable(member) && !this.#checks.has(name)) this.#start(member, now);
    }
  }

  /** After the next join, every member gets a new chance. */
  stop(): void {
    for (const { member } of this.#lost.values()) this.found(member);
    for (const name of this.#checks.keys()) this.#cancelCheck(name);
    this.#due.clear();
    this.#turnAt = undefined;
  }

  /** A loss outlasts a death, because other members keep reviving one that only this node cannot reach. */
  #lostMemberChanged(lost: Lost, member: Member): void {
    const { id, state, generation, incarnation } = member;
    const isGone = state === 'left' || generation !== lost.member.generation || !this.#context.membership.member(id);
    if (isGone) return this.#forget(id);
    if (state === 'dead') return this.#pause(id);
    if (incarnation > lost.member.incarnation) this.answered(id);
    if (!this.#checks.has(id) && !this.#retries.has(id)) this.#due.add(id);
  }

  #planTurn(now: Instant): void {
    const { membership, random } = this.#context;
    const isNeeded = membership.phase === 'joined' && this.#order.size > 0;
    this.#turnAt = isNeeded ? plusMs(now, ((0.5 + random.float()) * membership.options.syncMs) / 2) : undefined;
  }

  #checkNext(): void {
    const name = this.#order.next();
    if (name !== undefined && !this.#lost.has(name) && !this.#isConnectedDirectly(name)) this.#due.add(name);
  }

  #start(member: Member, now: Instant): void {
    const search = this.#dialer.start(
      {
        member,
        purpose: 'check',
        onFound: ({ stream }) => {
          this.#checks.delete(member.id);
          this.#context.emit({ kind: 'close-stream', stream });
        },
        onFailed: (_reason, at) => this.#failed(member.id, at),
      },
      now,
    );
    this.#checks.set(member.id, search);
  }

  #failed(name: NodeId, now: Instant): void {
    this.#checks.delete(name);
    const lost = this.#lost.get(name);
    if (!lost) return;
    const { periodMs, reconnectMs } = this.#context.membership.options;
    this.#due.delete(name);
    lost.overdueAt ??= plusMs(now, overduePeriods * periodMs);
    const isOverdue = now >= lost.overdueAt;
    const retryAt = plusMs(now, backoffMs(lost.failures, periodMs, reconnectMs / 2));
    this.#retries.set(name, isOverdue || retryAt < lost.overdueAt ? retryAt : lost.overdueAt);
    lost.failures += 1;
    if (!this.#context.watchesRoutes || lost.isLeftOut) return;
    if (!lost.isRunning && !isOverdue) return this.#context.emit({ kind: 'probe-wanted', name });
    lost.isLeftOut = true;
    this.#context.emit({ kind: 'route-changed', name, hasRoute: false });
    // The cause may be this node, and would then concern the others too.
    this.#checkNext();
  }

  #forget(name: NodeId): void {
    this.#lost.delete(name);
    this.#pause(name);
  }

  #pause(name: NodeId): void {
    this.#retries.delete(name);
    this.#due.delete(name);
    this.#cancelCheck(name);
  }

  #cancelCheck(name: NodeId): void {
    const search = this.#checks.get(name);
    if (search) this.#dialer.cancel(search);
    this.#checks.delete(name);
  }
}
