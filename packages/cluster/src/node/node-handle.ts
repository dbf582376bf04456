import { EngramError, type Log, type NodeId } from '@engram/kernel';
import { checkOptions } from '@engram/kernel/internal/core';
import { Emitter } from '@engram/kernel/internal/node';
import { checkNoOptions } from '@engram/kernel/internal/options';
import { abortable } from './calls/abortable.js';
import type { ClusterMember, RunningNode } from './cluster-node.js';
import type { LeavePlan } from '../core/leaving/departure.js';
import { leavePlanOf, type LeaveOptions } from './leave.js';
import type { ClusterNodeEvents } from './node-events.js';
import type { ReplicatedValue, ValueOptions } from './turns/replicated-value.js';
import type { ReplicatingNode } from './replicating-node.js';
import type { Leader, LockAttempt, Turn, TurnOptions } from './turns/turn.js';
import type { LostMajority } from './watch/majority-watch.js';
import type { NodeMetrics } from './watch/node-watch.js';

/** What every running node offers. Subclasses add what they replicate, and close it. */
export abstract class NodeHandle extends Emitter<ClusterNodeEvents> implements RunningNode {
  /** Membership and replication of the node. */
  protected readonly node: ReplicatingNode;
  /** Whether the map forgets nodes that have handed everything over. A purge must know every disk that had data. */
  protected readonly forgetsAbsentNodes: boolean = false;
  #leaving: { readonly plan: LeavePlan; readonly done: Promise<void> } | undefined;
  #closing: Promise<void> | undefined;

  constructor(node: ReplicatingNode) {
    super((name, listener) => node.on(name, listener));
    this.node = node;
  }

  get id(): NodeId {
    return this.node.id;
  }

  get address(): string {
    return this.node.address;
  }

  /** Where the adapters warn. @internal */
  get log(): Log {
    return this.node.log;
  }

  get failure(): string | undefined {
    return this.node.failure;
  }

  get waitsFor(): string | undefined {
    return this.node.waitsFor;
  }

  get lostMajority(): LostMajority | undefined {
    return this.node.driver.majority.lost;
  }

  metrics(): NodeMetrics {
    return this.node.watch.metrics();
  }

  ready(options?: { readonly signal?: AbortSignal }): Promise<void> {
    return this.node.ready(options);
  }

  members(): readonly ClusterMember[] {
    return this.node.members();
  }

  value<Value>(name: string, unexpected?: unknown): ReplicatedValue<Value> {
    checkNoOptions('value', unexpected);
    const value = this.node.value<Value>(name);
    return {
      ...value,
      read: (options) => this.watched('value.read', name, () => value.read(options)),
      change: (next, options) => this.watched('value.change', name, () => value.change(next, options)),
    };
  }

  lead(name: string, work: (turn: Turn) => unknown, options?: TurnOptions): Promise<void> {
    return this.watched('lead', name, () => this.node.turns.lead(name, work, options));
  }

  lock<Result>(
    name: string,
    work: (turn: Turn) => Result | PromiseLike<Result>,
    options?: TurnOptions,
  ): Promise<Result> {
    return this.watched('lock', name, () => this.node.turns.lock(name, work, options));
  }

  tryLock<Result>(
    name: string,
    work: (turn: Turn) => Result | PromiseLike<Result>,
    options?: TurnOptions,
  ): Promise<LockAttempt<Result>> {
    return this.watched('tryLock', name, () => this.node.turns.tryLock(name, work, options));
  }

  leaderOf(name: string, options?: ValueOptions): Promise<Leader | undefined> {
    return this.watched('leaderOf', name, () => this.node.leaderOf(name, options));
  }

  removeNode(id: string, options?: { readonly signal?: AbortSignal }): Promise<void> {
    return this.node.removeNode(id, options).catch(this.node.watch.advice.rethrow);
  }

  /** Ends an upgrade, after which no node can go back. Resolves to whether anything changed. */
  async finalizeUpgrade(options?: { readonly signal?: AbortSignal }): Promise<boolean> {
    if (options !== undefined) checkOptions('finalizeUpgrade', options, { signal: true });
    this.checkOpen();
    const finalized = abortable(options?.signal, () => this.node.driver.execute({ kind: 'finalize-upgrade' }));
    return (await finalized.catch(this.node.watch.advice.rethrow)).changed;
  }

  async leave(options?: LeaveOptions): Promise<void> {
    const plan = leavePlanOf(options, this.forgetsAbsentNodes);
    return abortable(options?.signal, () => this.#leaveOnce(plan));
  }

  async #leaveOnce(plan: LeavePlan): Promise<void> {
    this.#leaving ??= { plan, done: this.#leave(plan) };
    if (plan.permanent && !this.#leaving.plan.permanent)
      throw new EngramError('precondition_failed', 'This node has begun a leave that is not permanent.', {
        hint: 'Pass permanent: true to the first call of leave().',
      });
    return this.#leaving.done;
  }

  async #leave(plan: LeavePlan): Promise<void> {
    const turnsEnded = this.node.turns.close();
    if (turnsEnded) await turnsEnded;
    const failure = this.isClosing && !plan.permanent ? undefined : await this.node.awaitTurnToLeave(plan);
    if (!this.isClosing) await this.node.handOver();
    await this.close();
    if (failure) throw failure;
  }

  close(): Promise<void>;
  async close(unexpected: unknown = undefined): Promise<void> {
    checkNoOptions('close', unexpected);
    this.#closing ??= (this.node.turns.close()?.then(() => this.runClose()) ?? this.runClose()).finally(() =>
      this.node.calls.end(),
    );
    return this.#closing;
  }

  /** Closes the node at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Closes the node and what it replicates. Called once. */
  protected abstract runClose(): Promise<void>;

  /** Counts a call of the program, and publishes it for tracing. */
  protected watched<Result>(method: string, key: unknown, call: () => Promise<Result>): Promise<Result> {
    return this.node.watch.calls.run(method, key, call);
  }

  /** Whether `close` was called. */
  protected get isClosing(): boolean {
    return this.#closing !== undefined;
  }

  /** @throws EngramError `shutting_down` after `close` */
  protected checkOpen(): void {
    if (this.isClosing) throw new EngramError('shutting_down', 'This node is closed.');
  }
}
